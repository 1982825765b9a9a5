# Emulates hosts that have the package. It changes /etc and /var/lib, so it needs namespaces of its own.
set -euo pipefail
export PATH=/run/bin:/usr/sbin:/usr/bin:/sbin:/bin

# prepare BINARY DEPLOY: installs the package's parts, and makes the hosts' network.
prepare() {
  mount -t tmpfs -o mode=755 tmpfs /run
  mount -t tmpfs -o mode=755 tmpfs /var/lib
  mount -t tmpfs tmpfs /var/log
  mkdir /run/upper /run/work /run/home
  mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work /etc
  install -D "$1" /run/bin/shardkv
  cp "$2/shardkv.service" "$2/deb/shardkv.toml" /run
  sh "$2/deb/postinst" configure ''
  ip link set lo up
  ip link add lan type bridge
  ip address add 10.0.0.100/24 dev lan
  ip link set lan up
}

# add_host N: makes host-N with the address 10.0.0.N, and with Docker's bridge.
add_host() {
  ip netns add "host-$1"
  ip link add "cable$1" type veth peer name eth0 netns "host-$1"
  ip link set "cable$1" master lan up
  ip -n "host-$1" -batch - <<END
link set lo up
link add docker0 type bridge
address add 172.17.0.1/16 dev docker0
address add 10.0.0.$1/24 dev eth0
link set eth0 up
END
  mkdir "/run/host-$1"
  cp -a /etc/shardkv "/run/host-$1/etc"
  cp -a /var/lib/shardkv "/run/host-$1/data"
}

# on N SCRIPT: runs a script on host-N. All hosts share the working directory.
on() {
  ip netns exec "host-$1" unshare --uts bash -euo pipefail -c "
    hostname host-$1
    mount --bind /run/host-$1/etc /etc/shardkv
    mount --bind /run/host-$1/data /var/lib/shardkv
    cd /run/home
    $2"
}

sudo() { "$@"; }

as_service() { setpriv --reuid shardkv --regid shardkv --clear-groups "$@"; }

# systemctl starts the unit's command as its user, with the variables of /etc/default/shardkv.
systemctl() {
  if [ "$*" = "restart shardkv" ]; then stop_node; else [ "$*" = "enable --now shardkv" ]; fi
  read -ra start <<<"$(sed -n 's,^ExecStart=/usr/bin/,,p' /run/shardkv.service)"
  env $(grep -s '^SHARDKV_' /etc/default/shardkv) \
    setpriv --reuid shardkv --regid shardkv --clear-groups "${start[@]}" >>"/run/$(hostname).log" 2>&1 &
  echo $! >"/run/$(hostname).pid"
}

# stop_node ends this host's node, and waits until it has released its data.
stop_node() {
  kill "$(cat "/run/$(hostname).pid")"
  flock /var/lib/shardkv/LOCK true
}
export -f sudo as_service systemctl stop_node
