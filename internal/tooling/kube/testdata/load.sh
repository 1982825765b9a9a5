#!/usr/bin/env bash
# Usage: load.sh IMAGE...
# Copies images from Docker to every machine of Kubernetes.
. "$(dirname "$0")/common.sh"

[ "$machines" -gt 0 ] || exit 0
archive=$(mktemp -p "$dir")
"$scripts/in.sh" machine-0 docker save "$@" >"$archive"
for n in $(seq "$machines"); do
  "$scripts/in.sh" "machine-$n" ctr --namespace k8s.io images import "$archive"
done
rm "$archive"
