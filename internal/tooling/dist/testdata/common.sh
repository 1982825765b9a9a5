# Each trial sets the array shardkv to the command that runs the program.
set -eEuo pipefail
trap 'echo "failed: $BASH_COMMAND"; tail -n 20 ./*.log' ERR
ip link set lo up

# await COMMAND...: repeats it until it succeeds, for up to $patience seconds.
patience=60
await() {
  local end=$((SECONDS + patience))
  until "$@" >await.log 2>&1; do
    ((SECONDS < end))
    sleep 0.2
  done
}

# serves: the cluster at the default address is healthy and stores a key.
serves() {
  "${shardkv[@]}" version | grep -F "+$COMMIT"
  await "${shardkv[@]}" set greeting hello
  await "${shardkv[@]}" status --check
  [ "$("${shardkv[@]}" get greeting)" = hello ]
}

# stop: each node exits 0 on SIGTERM.
stop() {
  for pid in $(jobs -p); do
    kill "$pid"
    wait "$pid"
  done
}

# three_nodes FILE DIR: runs a cluster from one file and the environment.
three_nodes() {
  for i in 1 2 3; do
    SHARDKV_NAME=n$i SHARDKV_DATA_DIR=$2/n$i SHARDKV_GOSSIP_JOIN=127.0.0.1,127.0.0.2,127.0.0.3 \
      SHARDKV_CLUSTER_CTRLER_REPLICAS=3 SHARDKV_CLUSTER_GROUP_REPLICAS=3 \
      SHARDKV_LISTEN_CLIENT=127.0.0.$i:7379 SHARDKV_LISTEN_PEER=127.0.0.$i:7380 \
      SHARDKV_LISTEN_GOSSIP=127.0.0.$i:7381 SHARDKV_LISTEN_HTTP=127.0.0.$i:7382 \
      "${shardkv[@]}" serve --config "$1" 2>n$i.log &
  done
  serves
  [ "$("${shardkv[@]}" --addr 127.0.0.3:7382 get greeting)" = hello ]
  stop
}
