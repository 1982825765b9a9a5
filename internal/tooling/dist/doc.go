// Package dist tests each way to install shardkv, behind the build tags dist and kubernetes.
// The trials need root on Debian. Each runs in its own mount, network and process
// namespaces, and leaves nothing on the host.
package dist
