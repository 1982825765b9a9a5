"""redis-py's client-side cache keeps a value until a client of another node changes it."""

import os
import sys
import time

import redis
from redis.cache import CacheConfig

cached = redis.Redis.from_url(os.environ["REDIS_URL"], protocol=3, cache_config=CacheConfig())
writer = redis.Redis.from_url(sys.argv[1])
for value in (b"first", b"second", b"third"):
    writer.set("cached", value)
    while cached.get("cached") != value:
        time.sleep(0.01)
    assert cached.get_cache().size == 1
