#!/usr/bin/env bash
# Usage: machine.sh N
# The first process of a machine. Machine 0 runs Docker, and each other one a kubelet.
. "$(dirname "$0")/common.sh"

name=machine-$1
hostname "$name"
private_folders "$name"
protect_sysctls
umount --lazy /sys # Hidden mounts would still be listed, and mislead runc.
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
while read -r folder option _; do
  mkdir "/sys/fs/cgroup/$folder"
  mount -t cgroup -o "${option/name=/none,name=}" cgroup "/sys/fs/cgroup/$folder"
done <<<"$(hierarchies)"
mount --make-rshared /
echo 1 >/proc/sys/net/ipv4/ip_forward

cd "$dir/etc"
daemon "$name-containerd" containerd --config containerd.toml
if [ "$1" = 0 ]; then
  # Docker would give its containers the search domains of Kubernetes.
  echo 'nameserver 10.77.0.1' >/run/resolv.conf
  mount --bind /run/resolv.conf /etc/resolv.conf
  await ctr version
  daemon docker dockerd --containerd /run/containerd/containerd.sock
  exec catatonit -P
fi
mkdir -p /run/cni
cat >/run/cni/pods.conflist <<EOF
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.78.$1.0/24"}}]}
EOF
await ctr version
daemon "$name-kubelet" kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip "10.77.1$1.2" \
  --node-labels "topology.kubernetes.io/zone=zone-$((($1 - 1) % 3 + 1))"
daemon "$name-proxy" kube-proxy --config kube-proxy.yaml
exec catatonit -P
