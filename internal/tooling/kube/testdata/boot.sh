#!/usr/bin/env bash
# Usage: boot.sh N
# Runs on the site. Starts a machine, or starts it again after its first process was killed.
. "$(dirname "$0")/common.sh"

name=machine-$1
while read -r cgroup; do
  [ -d "$cgroup/$name" ] || make_cgroup "$cgroup/$name"
  echo $$ >"$cgroup/$name/cgroup.procs"
done <"$dir/cgroups"
daemon "$name" setsid nsenter "--net=/run/netns/$name" \
  unshare --cgroup --mount --pid --uts --ipc --fork --mount-proc "$scripts/machine.sh" "$1"
await child_of $!
child_of $! >"$dir/$name.pid"
