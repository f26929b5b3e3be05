"""As many names of one file as there may be: slow."""
from harness import group_options
from suite import add

group_options(__name__, tier='nightly')

add('many', 7, __name__)
