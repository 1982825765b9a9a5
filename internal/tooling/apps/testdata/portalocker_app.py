"""With "hold", waits for the lock and keeps it. With "try", fails if it gets the lock."""

import os
import sys

import portalocker
import redis

lock = portalocker.RedisLock("lock", connection=redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=15))


def acquire():
    try:
        lock.acquire(timeout=1)
    except (portalocker.AlreadyLocked, redis.exceptions.TryAgainError):
        return False
    return True


if sys.argv[1] == "hold":
    while not acquire():
        pass
    print("ready", flush=True)
    sys.stdin.read()
else:
    print("ready", flush=True)
    sys.stdin.readline()
    assert not acquire(), "two programs hold the lock"
