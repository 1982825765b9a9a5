# Three nodes on one machine, without a password. See docs/containers.md.
name: shardkv

x-container: &container
  image: shardkv
  pull_policy: never # deploy/Dockerfile builds it
  restart: unless-stopped
  read_only: true
  stop_grace_period: 15s
  # No ulimits: a node takes all the open files that the engine allows, and asking for more would fail.

x-node: &node
  <<: *container
  healthcheck:
    test: [CMD, /usr/bin/shardkv, status, --check]
    interval: 10s
    start_period: 1m

x-settings: &settings
  SHARDKV_ROLES_AUTO: "true"
  SHARDKV_CLUSTER_CTRLER_REPLICAS: "3"
  SHARDKV_CLUSTER_GROUP_REPLICAS: "3"
  SHARDKV_GOSSIP_JOIN: node-1,node-2,node-3 # further nodes need not be listed
  SHARDKV_LISTEN_SENTINEL: 0.0.0.0:26379 # for programs in this network
  SHARDKV_LISTEN_UNPROTECTED: client,sentinel,http,peer,gossip # open to this network, and to the host
  TMPDIR: /data # for a resumed restore, since the root is read-only

services:
  node-1:
    <<: *node
    environment: {<<: *settings, SHARDKV_NAME: node-1}
    ports: ["127.0.0.1:7379:7379", "127.0.0.1:7382:7382"]
    volumes: ["node-1:/data"]
  node-2:
    <<: *node
    environment: {<<: *settings, SHARDKV_NAME: node-2}
    ports: ["127.0.0.1:7389:7379", "127.0.0.1:7392:7382"]
    volumes: ["node-2:/data"]
  node-3:
    <<: *node
    environment: {<<: *settings, SHARDKV_NAME: node-3}
    ports: ["127.0.0.1:7399:7379", "127.0.0.1:7402:7382"]
    volumes: ["node-3:/data"]
  backup: # saves a restore point every minute; status warns if they stop
    <<: *container
    command: [backup, follow, /data/points, --retry]
    environment: {SHARDKV_ADDR: "node-1:7382,node-2:7382,node-3:7382", TMPDIR: /data}
    depends_on: [node-1] # not its health: a cluster that has a standby waits for this service
    volumes: ["backup:/data"]

volumes:
  node-1:
  node-2:
  node-3:
  backup:
