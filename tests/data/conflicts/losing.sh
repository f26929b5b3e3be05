#!/bin/sh
# What the losing side does to the tree of before.sh.
set -eu
umask 022
sed -i s/80/443/ conf
sed -i s/80/81/ twice
sed -i s/81/82/ twice
echo before the rename >>site/index
echo new >site/new
sed -i s/80/8080/ site/sub/page
mv site www
echo after the rename >>www/index
mkdir draft
echo text >draft/text
mv draft final
rm -r old
echo appended >>log
echo last line >>rotated
mv rotated rotated.1
echo first line >rotated
mv a swap
mv b a
mv swap b
mv moved www/moved
ln linked link
ln -s conf symlink
rm -r dir
echo now a file >dir
echo scratch >scratch
rm scratch
