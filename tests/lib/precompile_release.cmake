# releases.py adds this to the build of a released version, to give it precompiled headers too.
include(${CMAKE_CURRENT_LIST_DIR}/../../cmake/CoteriePrecompile.cmake)
cmake_language(DEFER CALL coterie_precompile)
