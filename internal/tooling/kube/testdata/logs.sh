#!/usr/bin/env bash
# Prints what explains a failure. It reads the containers' logs from files, so a lost machine's appear too.
. "$(dirname "$0")/common.sh"
set +e
shopt -s nullglob

cd "$dir" || exit
tail -v -n 4 log/*.log </dev/null | cut -c 1-240
tail -v -n 30 machine-*/var/log/pods/*/*/*.log machine-0/var/lib/docker/containers/*/*-json.log </dev/null | cut -c 1-400
if [ "$machines" = 0 ]; then
  "$scripts/in.sh" machine-0 docker ps --all
else
  "$scripts/in.sh" kubectl events --all-namespaces | tail -n 40
  "$scripts/in.sh" kubectl get nodes,statefulsets,jobs,pods,pdb,pvc --all-namespaces -o wide
fi
