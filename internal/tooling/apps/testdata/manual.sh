# Runs before the examples of a section, on an emulated host. It stands in for their reader,
# who notices errors, opens a second terminal and presses Ctrl-C.
set -euo pipefail
shopt -s expand_aliases

# The examples can write only to the mounts that the test has made.
mount -o remount,bind,ro /
export HOME=/run/home TMPDIR=/run/home
admin_password=$(sed -n 's/^passwords = \["\([A-Z0-9]*\)"\]$/\1/p' /etc/shardkv/shardkv.toml)
PASSWORD=a-password-of-the-reader

await() {
  until "$@"; do sleep 0.1; done
}

# The wrappers exit, since set -e ignores a failure before &&.
shardkv() {
  case "$*" in
  'backup follow '*) interrupt_at 'keys: ' "$@" ;;
  'import --follow '*) interrupt_at 'following' "$@" ;;
  'serve --config '*) command shardkv check "$3" || exit ;; # This host's node runs already.
  *) command shardkv "$@" || exit ;;
  esac
}

# interrupt_at TEXT ARGUMENT...: runs shardkv until it has printed the text.
interrupt_at() {
  local text=$1
  shift
  : >running.out
  env --default-signal=INT shardkv "$@" >>running.out 2>&1 &
  until grep -q "$text" running.out || ! kill -0 $!; do sleep 0.1; done
  kill -INT $! || true
  local status=0
  wait $! || status=$?
  cat running.out
  [ $status = 0 ] || exit $status
}

trap 'kill ${blocked:-} ${subscriber:-} 2>/dev/null || true' EXIT

# A command that waits goes on in the background, and must have got something when the section ends.
redis-cli() {
  case " $* " in
  *' BRPOP '*)
    env redis-cli -e "$@" &
    blocked=$!
    ;;
  *'SUBSCRIBE '*)
    : >messages.out
    env redis-cli -e "$@" >>messages.out 2>&1 &
    subscriber=$!
    await test -s messages.out
    ;;
  *) command redis-cli -e "$@" || exit ;;
  esac
}

finish() {
  if [ -n "${blocked:-}" ]; then
    wait "$blocked"
    blocked=
  fi
  if [ -n "${subscriber:-}" ]; then
    await grep -Eq '^p?message$' messages.out
    cat messages.out
  fi
}

# no_errors copies the replies of redis-cli --no-raw, whose status ignores errors when it reads commands.
no_errors() {
  awk '{ print } /\(error\)/ { failed = 1 } END { exit failed }'
}

curl() {
  local arguments=("${@/#admin/admin:$admin_password}")
  command curl --no-progress-meter "${arguments[@]}"
}

# other_redis ARGUMENT...: sends a command to the Redis that the examples copy from and to.
other_redis() {
  env -u REDISCLI_AUTH redis-cli -e -h 10.0.0.100 "$@"
}
