"""django-redis on database 2. With the URL of a second node it runs a scenario, and otherwise a job for each line of input."""

import os
import sys
from unittest import TestCase

import redis
from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache

options = {}
if "SENTINELS" in os.environ:
    options = {
        "CONNECTION_FACTORY": "django_redis.pool.SentinelConnectionFactory",
        "SENTINELS": [addr.split(":") for addr in os.environ["SENTINELS"].split(",")],
        "SENTINEL_KWARGS": {"socket_timeout": 0.5, "retry": None},
        "SOCKET_TIMEOUT": 15,
    }
location = os.environ["REDIS_URL"] + "/2"
settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": location, "OPTIONS": options}})
check = TestCase()


def run_jobs():
    print("ready", flush=True)
    acknowledged = {}
    for job in map(int, sys.stdin):
        try:
            check.assertEqual(cache.get_many(acknowledged), acknowledged)
            rows = {f"a:{job}": job, f"b:{job}": [job]}
            cache.set_many(rows)
            acknowledged = rows
            print(f"queued {job}\nran {job}", flush=True)
        except (redis.RedisError, AssertionError) as error:
            if isinstance(error, AssertionError):
                acknowledged = {}  # A lost write is reported once.
            print("error", type(error).__name__, error)
            print("failed", job, flush=True)


def scenario(other):
    session = SessionStore()
    session["cart"] = [1, 2]
    session.save()
    check.assertEqual(SessionStore(session.session_key)["cart"], [1, 2])

    check.assertTrue(cache.set("visits", 1, nx=True))
    check.assertEqual(cache.incr("visits", 4), 5)
    check.assertTrue(cache.persist("visits"))
    check.assertIsNone(cache.ttl("visits"))
    with cache.lock("report"):
        check.assertFalse(cache.lock("report").acquire(blocking=False))

    cache.set_many({f"row:{i}": [i] for i in range(200)})
    check.assertEqual(len(set(cache.iter_keys("row:*"))), 200)
    check.assertEqual(cache.delete_pattern("row:*"), 200)
    check.assertEqual(other.dbsize(), 2)
    cache.clear()
    check.assertEqual(other.dbsize(), 0)


if len(sys.argv) > 1:
    scenario(redis.from_url(sys.argv[1], db=2))
else:
    run_jobs()
