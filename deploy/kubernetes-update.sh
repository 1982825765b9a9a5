#!/bin/sh
# Usage: kubernetes-update.sh [KUBECTL FLAG...]
# Waits until all pods have the template of the StatefulSet shardkv.
exec kubectl "$@" rollout status statefulset shardkv
