"""Django's Redis cache on database 1."""

import os
import sys
from unittest import TestCase

import redis
from django.conf import settings
from django.core.cache import cache

BACKEND = "django.core.cache.backends.redis.RedisCache"
settings.configure(CACHES={"default": {"BACKEND": BACKEND, "LOCATION": os.environ["REDIS_URL"] + "/1"}})
check = TestCase()
database0, database1 = (redis.from_url(sys.argv[1], db=db) for db in (0, 1))

database0.set(cache.make_key("page"), "kept")
check.assertTrue(cache.add("page", {"title": "home"}))
check.assertFalse(cache.add("page", "other"))
check.assertEqual(cache.get("page"), {"title": "home"})
check.assertTrue(cache.touch("page", None))
check.assertEqual(database1.ttl(cache.make_key("page")), -1)

check.assertEqual(cache.get_or_set("visits", 1), 1)
check.assertEqual(cache.incr("visits", 4), 5)
check.assertRaises(ValueError, cache.incr, "absent")

rows = {f"row:{i}": [i] for i in range(100)}
cache.set_many(rows)
check.assertEqual(cache.get_many([*rows, "absent"]), rows)
check.assertGreater(database1.ttl(cache.make_key("row:7")), 0)
cache.delete_many(rows)
check.assertEqual(database1.dbsize(), 2)

cache.clear()
check.assertEqual(database1.keys(), [])
check.assertEqual(database0.get(cache.make_key("page")), b"kept")
