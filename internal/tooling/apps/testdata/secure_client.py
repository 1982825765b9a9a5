"""Connects with what `shardkv init` wrote. For each line of input it sets that key, and prints its value."""

import os
import sys

import redis

nodes = [("10.0.0.1", 26379), ("10.0.0.2", 26379), ("10.0.0.3", 26379)]
login = {
    "username": os.environ["SHARDKV_USER"],
    "password": os.environ["SHARDKV_PASSWORD"],
    "ssl": True,
    "ssl_ca_certs": os.environ["SHARDKV_CA"],
    "ssl_check_hostname": True,
}
ask = {"socket_timeout": 0.5, "retry": None, **login}
client = redis.Sentinel(nodes, socket_timeout=2, sentinel_kwargs=ask, **login).master_for("mymaster")

for key in map(str.strip, sys.stdin):
    try:
        client.set(key, "stored")
        print(client.get(key).decode(), flush=True)
    except redis.RedisError as error:
        print(repr(error), flush=True)
