"""GLIDE's cluster client. With a number, it writes so many keys and counts them. Otherwise it runs a job for each line of input."""

import os
import sys
from urllib.parse import urlparse

import glide_sync as glide
import redis

url = urlparse(os.environ["REDIS_URL"])
client = glide.GlideClusterClient.create(
    glide.GlideClusterClientConfiguration([glide.NodeAddress(url.hostname, url.port)], request_timeout=15_000)
)


def count_keys(count):
    keys = sorted(b"key:%d" % i for i in range(count))
    for key in keys:
        client.set(key, "value")
    assert client.dbsize() == count
    scanned = []
    cursor = glide.ClusterScanCursor()
    while not cursor.is_finished():
        cursor, page = client.scan(cursor)
        scanned += page
    assert sorted(scanned) == keys
    assert client.random_key() in keys

    client.function_load("#!lua name=lib\nredis.register_function('one', function() return 1 end)")
    assert client.fcall("one", keys[:1]) == 1
    client.function_delete("lib")

    other = redis.RedisCluster(url.hostname, url.port)
    assert other.dbsize(target_nodes=other.PRIMARIES) == count
    assert sorted(other.keys(target_nodes=other.PRIMARIES)) == keys
    assert sorted(other.scan_iter()) == keys


def run_jobs():
    print("ready", flush=True)
    for job in map(int, sys.stdin):
        try:
            client.set(f"glide:{job}", "value")
            assert client.get(f"glide:{job}") == b"value"
            print(f"queued {job}\nran {job}", flush=True)
        except glide.GlideError as error:
            print(f"error {error}\nfailed {job}", flush=True)


if len(sys.argv) > 1:
    count_keys(int(sys.argv[1]))
else:
    run_jobs()
