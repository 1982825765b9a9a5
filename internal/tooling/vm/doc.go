// Package vm tests the Debian package under systemd in a virtual machine, behind the build tag vm.
// One node on Debian 12 tries the folder from init, both services and an upgrade from the last release.
// Then its power is cut while clients write. Several hosts, S3 and a rollback are not tried.
//
// Killing qemu loses the guest kernel's page cache, as a power cut does. Writes that
// reached the virtual disk survive, so the loss of a disk's own cache is not tested.
//
// The tests need root on Debian for amd64, the full git history, debootstrap, mkfs.ext4,
// qemu-system-x86_64 and ssh. The first run builds an image in the user's cache folder,
// from the mirror in SHARDKV_DEBIAN_MIRROR or else the one that apt uses.
package vm
