// Package kube tests the container files on a real Docker engine and a real Kubernetes cluster
// of several machines, behind the build tag kube.
//
// Each environment has its own namespaces, sockets and cgroups, and no route out, so several can
// run at once. It ends with its test, even if that is killed. The scripts in testdata build it.
//
// The tests need root on Debian 12 with cgroup v1, micromamba, ip, openssl and the git history. The
// first run unpacks 1.2 GB of packages into the user's cache folder. SHARDKV_BIN may name a static
// binary to test.
//
// The environment differs from a real cluster in these ways:
//   - Network policies are not enforced. Every component is an admin, but pods are not.
//   - It has neither cert-manager nor Prometheus's operator.
//   - There is no registry. The images pause and alpine:3 are stand-ins, without the public authorities.
//   - Volumes are folders, each used once. They have no size, and need no time to attach.
//   - A killed machine resets its connections, and loses no unsynced writes.
//   - Each machine offers all of the host's cores and memory.
package kube
