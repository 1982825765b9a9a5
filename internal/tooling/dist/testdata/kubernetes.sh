# The manifest under Kubernetes' own controllers. released.yaml is the manifest of 0.3.0.
. "$0/kubelet.sh"

step() { echo "== $1 (at $SECONDS s)"; }
refuse() { if "$@"; then false; fi; }
uids() { kubectl get pods "$@" -o custom-columns=:.metadata.uid; }
evict() { api POST "pods/$1/eviction" '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'$1'"}}' >/dev/null; }
healthy() { kubectl wait poddisruptionbudget/shardkv --for=jsonpath='{.status.currentHealthy}'="$1" --timeout=${patience}s; }
address_of() { sed -n 's/^POD_IP=//p' "$1.env"; }
http() { curl -fsS --max-time 5 "http://$(address_of "$1"):7382$2"; }
passes() { http "$1" "$(jq -r ".spec.containers[0].$2Probe.httpGet.path" "$1.json")"; }

control_plane

step 'the manifest applies over the released one'
for side in client server; do
  kubectl create namespace $side
  apply=(kubectl apply --namespace $side)
  if [ $side = server ]; then apply+=(--server-side); fi
  "${apply[@]}" -f "$deploy/released.yaml"
  if [ $side = server ]; then # It does not remove the defaults of the old strategy.
    kubectl patch --namespace $side statefulset shardkv -p '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}'
  fi
  "${apply[@]}" -f "$deploy/kubernetes.yaml"
  "${apply[@]}" -f "$deploy/kubernetes.yaml"
done

step 'a cluster forms'
touch shardkv-{1,2}.down
kubelet >kubelet.log 2>&1 &
kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
kubectl create secret generic shardkv --from-literal=password=sesame
kubectl apply --validate=strict --warnings-as-errors -f "$deploy/kubernetes.yaml"
kubectl patch statefulset shardkv -p '{"spec": {"minReadySeconds": 3}}'
await grep POD_IP shardkv-0.env
await passes shardkv-0 liveness
refuse passes shardkv-0 readiness
rm shardkv-{1,2}.down
healthy 3
await at_rest shardkv-0 3
kv shardkv-0 set greeting hello
[ "$(curl -s -o /dev/null -w '%{http_code}' "http://$(address_of shardkv-0):7382/v1/status")" = 401 ]
for service in shardkv shardkv-peers; do
  selector=$(kubectl get service "$service" -o json | jq -r '.spec.selector | to_entries | map("\(.key)=\(.value)") | join(",")')
  [ "$(kubectl get pods -l "$selector" -o name | wc -l)" = 3 ]
done

step 'TMPDIR is writable'
kv shardkv-0 backup create "$(sed -n 's/^TMPDIR=//p' shardkv-0.env)/backup"

step 'the backup pod saves a restore point'
(
  pod=shardkv-backup-0
  declare -A address=([$pod]=10.0.0.9)
  describe_pod
  mapfile -t follow < <(jq -r '.spec.containers[0].args[]' $pod.json)
  start $pod 10.0.0.9 $pod "${follow[@]}"
  await kv $pod backup verify "${follow[-1]}"
  end $pod
)
kv shardkv-0 backup unfollow

step 'an update waits for a pod that is down'
touch shardkv-0.down
healthy 2
: >ready
before=$(uids shardkv-1 shardkv-2)
kubectl rollout restart statefulset shardkv
"$deploy/kubernetes-update.sh" >update.log 2>&1 &
update=$!
await grep 'waiting: 2 of 3' update.log
refuse evict shardkv-2
[ "$(uids shardkv-1 shardkv-2)" = "$before" ]
kv shardkv-1 set during update

step 'it goes on beside an eviction, one pod at a time'
rm shardkv-0.down
await evict shardkv-2
await grep 'up to date' update.log
wait $update
[ "$(grep -l restartedAt shardkv-?.json | wc -l)" = 3 ]
[ "$(sort ready | head -n 1)" = 2 ]

step 'a pod with a new volume votes before the next is evicted'
touch shardkv-1.down
healthy 2
for pod in shardkv-0 shardkv-2; do # Until these rules go, no leader can send it data.
  ip netns exec $pod nft "add table ip hold; add chain ip hold out { type filter hook output priority 0; };
    add rule ip hold out tcp dport 7380 ip daddr != $(address_of shardkv-0) ip daddr != $(address_of shardkv-2) drop"
done
rm -r shardkv-1.data/shardkv shardkv-1.down
await http shardkv-1 '/readyz?scope=client'
refuse passes shardkv-1 readiness
refuse evict shardkv-2
for pod in shardkv-0 shardkv-2; do ip netns exec $pod nft delete table ip hold; done
await evict shardkv-2
touch shardkv-2.down
kv shardkv-0 status -o json | jq -e '[.ctrler, .groups[] | any(.servers[]; .node == "shardkv-1" and .voter and .alive)] | all'
await test ! -e /run/netns/shardkv-2
await kv shardkv-0 set after eviction

step 'all pods restart, at first without shardkv-0'
touch shardkv-0.down
kubectl delete pods --all
rm shardkv-2.down
healthy 2
[ "$(kv shardkv-2 get after)" = eviction ]
rm shardkv-0.down
healthy 3

step 'the cluster grows and shrinks'
kubectl scale statefulset shardkv --replicas 4
healthy 4
await at_rest shardkv-0 4
kv shardkv-0 node drain shardkv-3 --wait --timeout 4m
healthy 3
kubectl scale statefulset shardkv --replicas 3
kubectl delete persistentvolumeclaim data-shardkv-3 --wait=false
await at_rest shardkv-0 3
[ "$(kv shardkv-1 get greeting)" = hello ]
cat update.log kubelet.log
