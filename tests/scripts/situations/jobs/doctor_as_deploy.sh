#!/bin/bash
# A deploy user asks `doctor` before a deployment, and root does so afterwards.
. /run/sandbox/common.sh || exit

hand_over
coterie repo init /var/backups/coterie >&2
try rule coterie rule add secrets mode /secrets owner=root file=0600 dir=0700
try user as_deploy coterie doctor
try root coterie doctor
as_deploy coterie doctor --json | keys doctor
as_deploy coterie rule list
