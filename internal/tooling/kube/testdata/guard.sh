#!/usr/bin/env bash
# Makes the environment's cgroups, prints "ready", and waits for the end of its input. That comes
# however the test ends, even by SIGKILL. It then ends all in those cgroups, and removes dir.
. "$(dirname "$0")/common.sh"

# Mounts, links and firewall rules go with the namespaces, and those go with their processes.
remove_cgroup() {
  for _ in $(seq 240); do
    [ -d "$1" ] || return 0
    find "$1" -name cgroup.procs -exec cat {} + 2>/dev/null | xargs -r kill -KILL 2>/dev/null || true
    find "$1" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.5
  done
  echo "$1 is still in use" >&2
  exit 1
}

clean_up() {
  local cgroup
  for cgroup in "${cgroups[@]}"; do remove_cgroup "$cgroup"; done
  rm -rf --one-file-system "$dir"
}

cgroups=()
trap clean_up EXIT
trap '' HUP INT TERM PIPE

# They are below the caller's, so that its limits still hold.
while read -r name _ path; do
  cgroups+=("/sys/fs/cgroup/$name${path%/}/$(basename "$dir")")
  make_cgroup "${cgroups[-1]}"
done <<<"$(hierarchies)"
printf '%s\n' "${cgroups[@]}" >"$dir/cgroups"
echo ready
cat >/dev/null
