# shellcheck shell=bash
# Sourced by the other scripts. Their variables dir, tools, scripts, machines and gates come from
# the test, and dir holds all state of one environment.
set -euo pipefail
: "${dir:?}" "${tools:?}" "${scripts:?}" "${machines:?}"

# await COMMAND...: repeats it until it succeeds. It gives up early if the process $watched has ended.
await() {
  local end=$((SECONDS + 300))
  until "$@" >/dev/null 2>&1; do
    if [ $SECONDS -ge $end ] || ! kill -0 "${watched:-$$}" 2>/dev/null; then
      echo "gave up on: $*" >&2
      exit 1
    fi
    sleep 0.5
  done
}

# daemon NAME COMMAND...: starts it in the background, with a log of that name.
daemon() { "${@:2}" </dev/null >>"$dir/log/$1.log" 2>&1 & }

child_of() { grep -o '^[0-9]*' "/proc/$1/task/$1/children"; }

# hierarchies prints the folder name, mount option and own path of each hierarchy of cgroup v1.
hierarchies() { sed -nE 's/^[1-9][0-9]*:((name=)?([^:]*)):(.*)/\3 \1 \4/p' /proc/self/cgroup; }

# make_cgroup FOLDER: makes a cgroup that may use all cores and memory of its parent.
make_cgroup() {
  mkdir -p "$1"
  if [ -e "$1/cpuset.cpus" ]; then
    cat "$1/../cpuset.cpus" >"$1/cpuset.cpus"
    cat "$1/../cpuset.mems" >"$1/cpuset.mems"
  fi
  # By default all its processes together would weigh as much as one thread outside.
  if [ -e "$1/cpu.shares" ]; then echo 4096 >"$1/cpu.shares"; fi
}

# private_folders NAME: hides the host's sockets and state from this mount namespace.
private_folders() {
  local folder
  mount -t tmpfs tmpfs /run
  for folder in /var/lib /var/log; do
    mkdir -p "$dir/$1$folder"
    mount --bind "$dir/$1$folder" $folder
  done
}

# The kubelet wants to change settings of the whole kernel. It gets files with its values
# instead, and the real ones become read-only.
protect_sysctls() {
  local folder setting
  for folder in /proc/sys/{kernel,vm,fs}; do mount --bind -o ro "$folder" "$folder"; done
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_max{keys=1000000,bytes=25000000}; do
    echo "${setting#*=}" >"/run/${setting//\//.}"
    mount --bind "/run/${setting//\//.}" "/proc/sys/${setting%=*}"
  done
}
