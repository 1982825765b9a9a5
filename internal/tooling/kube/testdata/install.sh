#!/usr/bin/env bash
# Usage: install.sh CACHE
# Unpacks Docker and Kubernetes into a folder below CACHE, unless they are there, and prints that folder.
set -euo pipefail

from_conda=(kubernetes-server=1.34.3 kubernetes-client=1.34.3 kubernetes-helm=4.2.0 coredns=1.8.4 runc=1.4.1)
# Debian 12's containerd and Docker are too old. Debian 13's runc needs a newer C library.
from_trixie=(containerd containernetworking-plugins docker.io docker-cli docker-buildx docker-compose etcd-server catatonit)
from_host_release=(iptables libip4tc2 libip6tc2 libxtables12 libnetfilter-conntrack3 libnfnetlink0 libnftnl11)

fail() {
  echo "$1" >&2
  exit 1
}

unpack_debian() {
  local mirror trixie package name
  mirror=$(apt-get indextargets --format "\$(REPO_URI)" "Label: Debian" | sed -n 1p)
  [ -n "$mirror" ] || fail "apt knows no Debian mirror; run: apt-get update"
  mkdir -p "$tools/download/lists/partial"
  cd "$tools/download"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] $mirror trixie main" >sources.list
  trixie=(-o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/lists")
  apt-get -qq -o "Dir::Cache=$PWD" "${trixie[@]}" update
  apt-get -qq -o "Dir::Cache=$PWD" "${trixie[@]}" download "${from_trixie[@]}"
  apt-get -qq -o "Dir::Cache=$PWD" download "${from_host_release[@]}"
  for package in *.deb; do dpkg-deb --extract "$package" "$tools/debian"; done
  for name in ip{,6}tables{,-save,-restore}; do ln -s xtables-nft-multi "$tools/debian/usr/sbin/$name"; done
  cd "$tools"
  rm -r download
}

tools=$1/$(echo "${from_conda[@]}" "${from_trixie[@]}" "${from_host_release[@]}" | sha256sum | cut -c 1-12)
mkdir -p "$1"
exec 3>"$1/lock"
flock 3
if [ ! -e "$tools/complete" ]; then
  command -v micromamba >/dev/null || fail "this host lacks micromamba, which installs Kubernetes"
  rm -rf "$tools"
  unpack_debian >&2
  micromamba create -q -y -p "$tools/conda" -c conda-forge "${from_conda[@]}" >&2
  touch "$tools/complete"
fi
echo "$tools"
