"""For each line of its input, a cluster client with default settings increments new keys, alone and in a pipeline."""

import os
import sys

import redis

cluster = redis.RedisCluster.from_url(os.environ["REDIS_URL"])
print("ready", flush=True)
for job in map(int, sys.stdin):
    keys = [f"{os.getpid()}:{job}:{i}" for i in range(3)]
    try:
        pipeline = cluster.pipeline()
        for key in keys:
            pipeline.set(key, 1)
        pipeline.execute()
        assert [cluster.incr(key) for key in keys] == [2, 2, 2]
        print(f"queued {job}\nran {job}", flush=True)
    except redis.RedisError as error:
        print(f"error {error}\nfailed {job}", flush=True)
