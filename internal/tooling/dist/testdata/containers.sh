# Runs the image without an engine: each container is a chroot with a read-only root, a
# volume and a network namespace, and a hosts file stands for the name server.
# Arguments: the folder with the tools, deploy/, the image's root, its user, its command.
PATH=$1:$PATH deploy=$2 root=$3 user=$4 command=("${@:5}")
declare -A pid

mount -t tmpfs tmpfs /run
ip link add bridge0 type bridge
ip address add 10.0.0.1/24 dev bridge0
ip link set bridge0 up
touch hosts "$root/etc/hosts"

# inside NAME COMMAND...: becomes a command in a container, with the variables in NAME.env.
inside() {
  mapfile -t variables <"$1.env"
  exec ip netns exec "$1" env -i "${variables[@]}" "$(command -v chroot)" --userspec="$user" "$1.root" "${@:2}"
}

# start NAME IP HOSTNAME [ARGUMENT...]: starts a container. Its volume outlives it.
start() {
  ip netns add "$1"
  ip link add "v${2##*.}" type veth peer name eth0 netns "$1"
  ip link set "v${2##*.}" master bridge0 up
  ip -n "$1" address add "$2/24" dev eth0
  ip -n "$1" link set eth0 up
  ip -n "$1" link set lo up
  printf '%s\n' "$(sed "/ $3\$/d" hosts)" "$2 $3" >hosts
  if [ ! -d "$1.root" ]; then
    mkdir "$1.root"
    cp -a "$root/data" "$1.data"
    mount --bind -o ro "$root" "$1.root"
    mount --bind "$1.data" "$1.root/data"
    mount --bind hosts "$1.root/etc/hosts"
  fi
  local arguments=("${@:4}")
  if [ $# = 3 ]; then arguments=("${command[@]:1}"); fi
  inside "$1" "${command[0]}" "${arguments[@]}" >>"$1.log" 2>&1 &
  pid[$1]=$!
}

# end NAME: the container exits 0 on SIGTERM.
end() {
  kill "${pid[$1]}"
  wait "${pid[$1]}"
  ip netns delete "$1"
}

# kv NAME ARGUMENT...: runs the command line in a container.
kv() { (inside "$1" "${command[0]}" "${@:2}"); }

# at_rest NAME NODES: so many nodes hold groups, and nothing is wrong or planned. The files leave TLS off.
at_rest() {
  kv "$1" status --check -o json | jq -e --argjson nodes "$2" \
    '.plan + .migrations == [] and all(.warnings[]; contains("unprotected")) and
      ([.members[] | select(.auto and .groups != [])] | length) == $nodes'
}
