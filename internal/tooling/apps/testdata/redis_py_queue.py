"""Usage: redis_py_queue.py produce|work. Without SENTINELS it connects to REDIS_URL."""

import os
import sys

import redis

if "SENTINELS" in os.environ:
    nodes = [addr.split(":") for addr in os.environ["SENTINELS"].split(",")]
    client = redis.Sentinel(nodes, socket_timeout=2, sentinel_kwargs={"socket_timeout": 0.5, "retry": None}).master_for("mymaster")
    queue = "redis-py"
else:
    client = redis.from_url(os.environ["REDIS_URL"])
    queue = "redis-py:plain"


def produce():
    for job in map(int, sys.stdin):
        try:
            client.lpush(queue, job)
            print("queued", job, flush=True)
        except redis.RedisError as error:
            print("error", error)
            print("failed", job, flush=True)


def work():
    while True:
        try:
            if popped := client.brpop(queue, 1):
                print("ran", int(popped[1]), flush=True)
        except redis.RedisError as error:
            print("error", error, flush=True)


client.ping()
print("ready", flush=True)
{"produce": produce, "work": work}[sys.argv[1]]()
