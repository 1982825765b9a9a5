"""Usage: once_client.py NAME. Writes through deploy/clients/once.py until its input ends.

Two processes with several threads share one client. Each write counts, checks its count, and queues a
job. Any exception ends the program. Without SENTINELS it connects to REDIS_URL.
"""

import itertools
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any
from unittest import TestCase

import redis

from once import once

PAUSE = 0.02
check = TestCase()
stopped = threading.Event()
written = threading.Event()


def connect() -> redis.Redis:
    if "SENTINELS" not in os.environ:
        return redis.from_url(os.environ["REDIS_URL"], decode_responses=True)
    login: dict[str, Any] = {}
    if "SHARDKV_CA" in os.environ:
        login = {"username": os.environ["SHARDKV_USER"], "password": os.environ["SHARDKV_PASSWORD"]}
        login |= {"ssl": True, "ssl_ca_certs": os.environ["SHARDKV_CA"]}
    nodes = [addr.split(":") for addr in os.environ["SENTINELS"].split(",")]
    ask = {"socket_timeout": 0.5, "retry": None, **login}
    sentinel = redis.Sentinel(nodes, socket_timeout=2, sentinel_kwargs=ask, decode_responses=True, **login)
    return sentinel.master_for("mymaster")


client = once(connect())
jobs = f"{sys.argv[1]}:jobs"
count_and_push = client.register_script("redis.call('LPUSH', KEYS[2], ARGV[1]) return redis.call('INCR', KEYS[1])")


def report(line: str) -> None:
    os.write(1, f"{line}\n".encode())


def check_replies(key: str) -> None:
    """Requires that replies and errors keep their shapes."""
    check.assertIs(client.set(key, "text"), True)
    check.assertRaisesRegex(redis.ResponseError, "WRONGTYPE", client.lpush, key, 1)
    check.assertEqual(client.mget([]), [])
    check.assertIs(client.xgroup_create(f"{key}:stream", "group", mkstream=True), True)
    for transaction in False, True:
        hash_key = f"{key}:{transaction}"
        pipe = client.pipeline(transaction).hset(hash_key, "field", 1).hgetall(hash_key).lpop(key).mget([])
        added, fields, error, values = pipe.execute(raise_on_error=False)
        check.assertEqual([added, fields, type(error), values], [1, {"field": "1"}, redis.ResponseError, []])
        check.assertRaisesRegex(redis.ResponseError, "Command # 2 .*WRONGTYPE", pipe.get(key).lpop(key).execute)
        count_and_push([f"{hash_key}:count", f"{key}:list"], ["job"], pipe)
        check.assertEqual(pipe.execute(), [1])
    for _ in range(2):
        check.assertEqual(client.execute_command("ONCE", key, 0, "INCR", f"{key}:own"), 1)
    impatient = once(connect(), limit=0.2)
    check.assertRaises(redis.RedisError, impatient.eval, "return redis.error_reply('TRYAGAIN for ever')", 1, key)


def command(key: str, n: int, job: str) -> None:
    check.assertEqual(client.incr(key), n)
    client.lpush(jobs, job)


def pipeline(key: str, n: int, job: str) -> None:
    pipe = client.pipeline(transaction=False).incr(key).lpush(jobs, job).incr(f"{key}:other").get(key)
    first, _, other, read = pipe.execute()
    check.assertEqual([first, other, read], [n, n, str(n)])


def transaction(key: str, n: int, job: str) -> None:
    check.assertEqual(client.pipeline().incr(key).incr(f"{key}:other").lpush(jobs, job).execute()[:2], [n, n])


def script(key: str, n: int, job: str) -> None:
    check.assertEqual(count_and_push([key, jobs], [job]), n)


def watch(key: str, n: int, job: str) -> None:
    """Contends with the other process, so a transaction that runs without its watch miscounts."""
    shared = f"{sys.argv[1]}:shared"
    seen = 0

    def queue(pipe: Any) -> None:
        nonlocal seen
        seen = int(pipe.get(shared) or 0)
        pipe.multi()
        pipe.ping().spublish("channel", job)  # These have no key to place the record.
        pipe.incr(key).incr(shared).lpush(jobs, job)

    check.assertEqual(client.transaction(queue, shared)[2:4], [n, seen + 1])


def write(operation: Callable[[str, int, str], None], name: str) -> None:
    key = f"{name}:{operation.__name__}"
    for n in itertools.count(1):
        operation(key, n, f"{key}:{n}")
        report(f"queued {key}:{n}")
        if stopped.is_set():
            return
        time.sleep(PAUSE)


def work() -> None:
    while True:
        last = written.is_set()
        if popped := client.brpop(jobs, 1):
            report(f"ran {popped[1]}")
        elif last:
            return


def run(name: str) -> None:
    writers = [threading.Thread(target=write, args=(op, name)) for op in (command, pipeline, transaction, script, watch)]
    workers = [threading.Thread(target=work) for _ in writers]
    for thread in writers + workers:
        thread.start()
    sys.stdin.read()
    stopped.set()
    for thread in writers:
        thread.join()
    written.set()
    for thread in workers:
        thread.join()
    if sentinel := getattr(client.connection_pool, "sentinel_manager", None):
        check.assertEqual(len(set(sentinel.sentinels)), len(sentinel.sentinels), "a sentinel is forgotten")


def fail(failure: threading.ExceptHookArgs) -> None:
    report(f"error {failure.exc_value!r}")
    traceback.print_exception(failure.exc_value)
    os._exit(1)


threading.excepthook = fail
check_replies(f"{sys.argv[1]}:replies")  # The child inherits the ids that this has used.
if os.fork() == 0:
    run(f"{sys.argv[1]}:child")
else:
    report("ready")
    run(f"{sys.argv[1]}:parent")
    check.assertEqual(os.wait()[1], 0)
