apiVersion: v2
name: shardkv
description: A sharded, linearizable key-value store that speaks the Redis protocol
type: application
# deploy/dist.sh replaces both with the release.
version: 0.8.0
appVersion: 0.8.0
