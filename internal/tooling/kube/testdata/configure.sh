#!/usr/bin/env bash
# Writes the credentials and settings of all daemons into dir/etc.
. "$(dirname "$0")/common.sh"

cd "$dir/etc"
token=$(openssl rand -hex 16)
openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /CN=kubernetes -keyout key.pem -out cert.pem \
  -addext subjectAltName=IP:10.77.0.1,IP:10.79.0.1,DNS:kubernetes.default.svc 2>/dev/null
echo "$token,admin,admin,system:masters" >tokens.csv

cat >kubeconfig <<EOF
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://10.77.0.1:6443", certificate-authority: $dir/etc/cert.pem}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
EOF

cat >Corefile.cluster <<EOF
cluster.local:53 {
  bind 10.77.0.1
  errors
  kubernetes cluster.local {
    kubeconfig $dir/etc/kubeconfig test
    ttl 30
  }
  cache 30
}
EOF

cat >Corefile.outside <<EOF
.:53 {
  bind 10.77.0.1
  template ANY ANY {
    rcode NXDOMAIN
  }
}
EOF

# These three ask for no lower OOM score and no higher limit than the caller has, so they need no CAP_SYS_RESOURCE.
cat >containerd.toml <<EOF
version = 2
[plugins."io.containerd.internal.v1.opt"]
path = "/var/lib/containerd/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "pause:local"
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "/run/cni"
EOF

cat >kubelet.yaml <<EOF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
clusterDNS: [10.77.0.1]
clusterDomain: cluster.local
resolvConf: ""
protectKernelDefaults: true
failSwapOn: false
oomScoreAdj: $(cat /proc/self/oom_score_adj)
maxOpenFiles: $(ulimit -Hn)
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
runtimeRequestTimeout: 5m
EOF

cat >kube-proxy.yaml <<EOF
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: $dir/etc/kubeconfig}
mode: iptables
clusterCIDR: 10.78.0.0/16
oomScoreAdj: $(cat /proc/self/oom_score_adj)
conntrack: {maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
EOF
