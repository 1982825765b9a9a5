#!/usr/bin/env bash
# Usage: in.sh [machine-N] COMMAND...
# Runs the command beside the control plane, or on a machine. Docker is on machine-0.
. "$(dirname "$0")/common.sh"

enter=(nsenter --mount --net --pid --uts --ipc --target)
machine=()
if [[ $1 = machine-* ]]; then
  machine=("${enter[@]}" "$(cat "$dir/$1.pid")")
  shift
fi
exec "${enter[@]}" "$(cat "$dir/site.pid")" "${machine[@]}" env -C "$PWD" "$@"
