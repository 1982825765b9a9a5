# A real control plane on loopback, and a stand-in for the scheduler and the kubelet.
# The stand-in runs each pod as a container of containers.sh, and reports its probes.
# A pod does not run while the file POD.down exists.
. "$0/containers.sh"
export HOME=$PWD KUBECONFIG=$PWD/kubeconfig
server=https://127.0.0.1:6443
patience=240

control_plane() {
  openssl genrsa -out accounts.key 2048
  echo 'trial,admin,admin,system:masters' >tokens.csv
  etcd --data-dir /run/etcd 2>etcd.out &
  kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --watch-cache=false --bind-address 127.0.0.1 --advertise-address 10.0.0.1 \
    --token-auth-file tokens.csv --service-cluster-ip-range 10.1.0.0/24 --service-account-issuer https://localhost \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key 2>apiserver.out &
  await test -s certs/apiserver.crt
  kubectl config set-cluster trial --server $server --certificate-authority certs/apiserver.crt
  kubectl config set-credentials admin --token trial
  kubectl config set-context trial --cluster trial --user admin
  kubectl config use-context trial
  await api GET ''
  kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
    --controllers statefulset,serviceaccount,disruption 2>controllers.out &
  await api GET serviceaccounts/default
}

# api METHOD PATH [BODY]: calls the API server, at a fraction of kubectl's cost.
api() {
  local type=json
  if [ "$1" = PATCH ]; then type=strategic-merge-patch+json; fi
  curl -fsS --cacert certs/apiserver.crt -H 'Authorization: Bearer trial' -H "Content-Type: application/$type" \
    -X "$1" ${3:+-d "$3"} "$server/api/v1/namespaces/default/$2"
}

kubelet() {
  local -A address reported failures
  local started=9 pod node deleted startup readiness threshold
  while sleep 1; do
    api GET 'pods?labelSelector=app.kubernetes.io/name=shardkv' | jq -r '.items[] | .spec.containers[0] as $c
      | def target: .httpGet as $get | "\($c.ports[] | select(.name == $get.port).containerPort)\($get.path)";
      [.metadata.name, .spec.nodeName, .metadata.deletionTimestamp, ($c.startupProbe | target), ($c.readinessProbe | target, .failureThreshold)]
      | join(",")' >pods.csv
    while IFS=, read -r pod node deleted startup readiness threshold; do
      sync_pod </dev/null
    done <pods.csv
  done
}

sync_pod() {
  if [ -z "$node" ]; then
    api POST "pods/$pod/binding" '{"metadata": {"name": "'$pod'"}, "target": {"name": "machine"}}' >/dev/null
    reported[$pod]=
  elif [ -n "$deleted" ]; then
    stop_pod
    api DELETE "pods/$pod?gracePeriodSeconds=0" >/dev/null
  elif [ -e "$pod.down" ]; then
    stop_pod
  elif [ -z "${pid[$pod]:-}" ]; then
    start_pod
  elif probe "$startup" && probe "$readiness"; then
    failures[$pod]=0
    report True
  elif ((++failures[$pod] >= threshold)); then
    report False
  fi
}

# Each start has a new address.
start_pod() {
  address[$pod]=10.0.0.$((++started))
  failures[$pod]=0
  describe_pod
  start "$pod" "${address[$pod]}" "$(jq -r '.spec.hostname + "." + .spec.subdomain' "$pod.json")"
  report False
}

# describe_pod writes the files POD.json and POD.env.
describe_pod() {
  api GET "pods/$pod" >"$pod.json"
  jq -r --arg ip "${address[$pod]}" --argjson secret "$(api GET secrets/shardkv)" '
    {"status.podIP": $ip, "metadata.name": .metadata.name} as $fields
    | reduce .spec.containers[0].env[] as $e ({}; . as $earlier | .[$e.name] =
        if $e.valueFrom.secretKeyRef then $secret.data[$e.valueFrom.secretKeyRef.key] | @base64d
        elif $e.valueFrom then $fields[$e.valueFrom.fieldRef.fieldPath] // ""
        else $e.value | gsub("\\$\\((?<name>\\w+)\\)"; $earlier[.name]) end)
    | to_entries[] | "\(.key)=\(.value)"' "$pod.json" >"$pod.env"
}

stop_pod() {
  if [ -n "${pid[$pod]:-}" ]; then
    kill "${pid[$pod]}" 2>/dev/null || true # A drained node has ended by itself.
    wait "${pid[$pod]}"
    ip netns delete "$pod"
    pid[$pod]=
  fi
  report False
}

probe() { curl -fs --max-time 2 -o /dev/null "http://${address[$pod]}:$1"; }

# report True|False: sets the pod's readiness, and appends the number of ready pods to the file ready.
report() {
  if [ "${reported[$pod]}" = "$1" ]; then return; fi
  reported[$pod]=$1
  echo "$SECONDS s: $pod ready $1"
  printf '%s\n' "${reported[@]}" | awk '/True/ {n++} END {print n + 0}' >>ready
  api PATCH "pods/$pod/status" '{"status": {"phase": "Running",
    "conditions": [{"type": "Ready", "status": "'$1'", "lastTransitionTime": "'$(date -u +%FT%TZ)'"}]}}' >/dev/null
}
