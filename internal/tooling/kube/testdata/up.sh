#!/usr/bin/env bash
# Starts Docker and Kubernetes in the cgroups of guard.sh, and returns when both are ready.
. "$(dirname "$0")/common.sh"

# Every machine sees these folders, so a volume follows its pod as a cloud's disk does. None is used twice.
volumes() {
  cat <<EOF
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: folders, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
EOF
  for n in $(seq 60); do
    mkdir -p "$dir/volumes/$n/lost+found"
    cat <<EOF
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: folder-$n}
spec:
  storageClassName: folders
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOnce]
  local: {path: $dir/volumes/$n}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
EOF
  done
}

# There is no registry, so pause and Alpine are stand-ins. Of Alpine, the Dockerfile takes only one file.
base_images() {
  local docker=("$scripts/in.sh" machine-0 docker)
  install -D "$dir/etc/cert.pem" "$dir/alpine/etc/ssl/certs/ca-certificates.crt"
  await "${docker[@]}" info
  tar -C "$dir/alpine" -c . | "${docker[@]}" import - alpine:3
  tar -C "$tools/debian/usr/bin" -c catatonit |
    "${docker[@]}" import -c 'ENTRYPOINT ["/catatonit", "-P"]' -c 'USER 65535' - pause:local
}

while read -r cgroup; do echo $$ >"$cgroup/cgroup.procs"; done <"$dir/cgroups"
mkdir "$dir"/{log,home,etc}
"$scripts/configure.sh"
daemon site setsid unshare --net --mount --pid --uts --ipc --fork --mount-proc "$scripts/site.sh"
watched=$!
await child_of $watched
child_of $watched >"$dir/site.pid"
await test -s "$dir/machine-0.pid"
base_images
[ "$machines" -gt 0 ] || exit 0

for n in $(seq "$machines"); do
  await test -s "$dir/machine-$n.pid"
  await "$scripts/in.sh" "machine-$n" ctr version
done
"$scripts/load.sh" pause:local
volumes | "$scripts/in.sh" kubectl create -f -
for n in $(seq "$machines"); do await "$scripts/in.sh" kubectl wait --for condition=Ready "node/machine-$n"; done
await "$scripts/in.sh" kubectl get serviceaccount default
