"""redis-py's pipelines and Lock, in RESP2 and RESP3."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from unittest import TestCase

import redis

check = TestCase()


def pipelines(client, other):
    keys = [f"pipeline:{i}" for i in range(20)]
    for transaction in (True, False):
        pipe = client.pipeline(transaction=transaction)
        for key in keys:
            pipe.set(key, 1).incr(key)
        check.assertEqual(pipe.mget(keys).execute(), [True, 2] * 20 + [[b"2"] * 20])
        check.assertEqual(other.delete(*keys), 20)

    # A failing command does not undo the rest of its transaction.
    with check.assertRaisesRegex(redis.ResponseError, "WRONGTYPE"):
        client.pipeline().set("before", 1).lpush("before", 1).set("after", 1).execute()
    check.assertEqual(other.delete("before", "after"), 2)


def watch(client, other):
    with client.pipeline() as pipe:
        pipe.watch("source")
        other.mset({"source": 20, "target": 0})
        pipe.multi()
        check.assertRaises(redis.WatchError, pipe.set("target", -1).execute)

    def transfer(pipe):
        source, target = map(int, pipe.mget("source", "target"))
        pipe.multi()
        pipe.set("source", source - 1).set("target", target + 1)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda c: c.transaction(transfer, "source", "target"), [client, other] * 10))
    check.assertEqual(client.mget("source", "target"), [b"0", b"20"])


def locks(client, other):
    with client.lock("lock", timeout=60) as lock:
        check.assertFalse(other.lock("lock").acquire(blocking=False))
        lock.extend(600)
        check.assertGreater(other.ttl("lock"), 60)
        lock.reacquire()
        check.assertLessEqual(other.ttl("lock"), 60)

    expiring = client.lock("lock", timeout=0.2)
    check.assertTrue(expiring.acquire(blocking=False))
    with other.lock("lock"):
        check.assertRaises(redis.exceptions.LockNotOwnedError, expiring.release)


for protocol in (2, 3):
    clients = [redis.from_url(url, protocol=protocol) for url in (os.environ["REDIS_URL"], sys.argv[1])]
    for scenario in (pipelines, watch, locks):
        scenario(*clients)
