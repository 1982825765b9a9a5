#!/usr/bin/env bash
# Usage: image.sh DIR
# Writes a Debian system to DIR: disk, kernel, initrd, and the ssh key of the user tester.
set -euo pipefail
umask 022
cd "$1"

mirror=${SHARDKV_DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
: "${mirror:?apt knows no Debian mirror: run apt-get update, or set SHARDKV_DEBIAN_MIRROR}"
# The namespace keeps debootstrap's mounts off the host, even if it fails.
unshare --mount debootstrap --arch=amd64 --variant=minbase \
  --include=linux-image-cloud-amd64,systemd-sysv,udev,dbus,openssh-server,sudo bookworm root "$mirror"

echo guest >root/etc/hostname
echo '127.0.0.1 localhost guest' >root/etc/hosts
: >root/etc/resolv.conf
: >root/etc/apt/sources.list
cat >root/etc/systemd/network/ethernet.network <<END
[Match]
Type=ether

[Network]
DHCP=ipv4
LinkLocalAddressing=no
END
chroot root systemctl enable systemd-networkd
chroot root systemctl mask getty.target systemd-logind.service timers.target e2scrub_reap.service

chroot root useradd --create-home --shell /bin/bash tester
echo 'tester ALL=(ALL) NOPASSWD: ALL' >root/etc/sudoers.d/tester
ssh-keygen -q -t ed25519 -N '' -C tester -f key
install -D -m 644 key.pub root/home/tester/.ssh/authorized_keys
# The default key exchange and the message of the day are slow under emulation.
echo 'KexAlgorithms curve25519-sha256' >root/etc/ssh/sshd_config.d/fast.conf
sed -i /pam_motd/d root/etc/pam.d/sshd

mv root/boot/vmlinuz-* kernel
mv root/boot/initrd.img-* initrd
rm -rf root/boot/* root/var/cache/apt/archives/*.deb root/var/lib/apt/lists/*
mkfs.ext4 -q -E lazy_itable_init=0 -d root disk 6G
rm -rf root
