// Package dist tests the Debian package and go install, behind the build tag dist.
// The trials need root on Debian. Each runs in its own mount, network and process
// namespaces, and leaves nothing on the host.
package dist
