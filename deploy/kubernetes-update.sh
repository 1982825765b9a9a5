#!/bin/sh
# Usage: kubernetes-update.sh [KUBECTL FLAG...]
# Waits until all pods have the template of the StatefulSet shardkv. Under the manifest of
# 0.7.0 it also replaces them. It evicts them, so the disruption budget holds even while
# machines are drained. It may be interrupted and run again.
set -eu

strategy=$(kubectl "$@" get statefulset shardkv -o jsonpath='{.spec.updateStrategy.type}')
if [ "$strategy" != OnDelete ]; then
  exec kubectl "$@" rollout status statefulset shardkv
fi

said=
say() {
  [ "$1" = "$said" ] || echo "$1"
  said=$1
}

# evict KUBECTL FLAG...: evicts $pod, unless it has been replaced since $uid was read.
evict() {
  kubectl "$@" create --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" -f - <<EOF
{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "$pod"}, "deleteOptions": {"preconditions": {"uid": "$uid"}}}
EOF
}

while sleep 2; do
  state=$(kubectl "$@" get statefulset shardkv -o jsonpath='{.metadata.namespace},{.metadata.generation},{.spec.replicas},{.status.observedGeneration},{.status.updateRevision},{.status.updatedReplicas},{.status.availableReplicas}')
  IFS=, read -r namespace generation replicas observed revision updated available <<EOF
$state
EOF
  [ "$observed" = "$generation" ] || continue
  if [ "${updated:-0}" = "$replicas" ] && [ "$available" = "$replicas" ]; then
    echo "all $replicas pods are up to date"
    exit
  fi

  # Pods that are not ready sort first. They need not wait, since the update may be their cure.
  outdated=$(kubectl "$@" get pods -l "app.kubernetes.io/name=shardkv,controller-revision-hash,controller-revision-hash!=$revision" \
    -o jsonpath='{range .items[*]}{.status.conditions[?(@.type=="Ready")].status},{.metadata.name},{.metadata.uid},{.metadata.deletionTimestamp}{"\n"}{end}')
  IFS=, read -r ready pod uid deleted <<EOF
$(echo "$outdated" | LC_ALL=C sort)
EOF
  if [ -n "$deleted" ]; then
    say "waiting: $pod is stopping"
  elif [ -z "$pod" ] || { [ "$ready" = True ] && [ "$available" != "$replicas" ]; }; then
    say "waiting: $available of $replicas pods are available"
  elif answer=$(evict "$@" 2>&1); then
    say "replacing $pod"
  else
    say "$pod: $answer"
    case $answer in
      *TooManyRequests* | *Conflict* | *NotFound*) ;;
      *) exit 1 ;;
    esac
  fi
done
