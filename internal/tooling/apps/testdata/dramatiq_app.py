"""Usage: dramatiq_app.py produce|work|scenario. Without SENTINELS it connects to REDIS_URL."""

import os
import signal
import sys
import time
from unittest import TestCase

import dramatiq
import redis
from dramatiq.brokers.redis import RedisBroker
from dramatiq.results import ResultFailure, Results
from dramatiq.results.backends import RedisBackend

if "SENTINELS" in os.environ:
    nodes = [addr.split(":") for addr in os.environ["SENTINELS"].split(",")]
    client = redis.Sentinel(nodes, socket_timeout=15, sentinel_kwargs={"socket_timeout": 0.5, "retry": None}).master_for("mymaster")
else:
    client = redis.from_url(os.environ["REDIS_URL"])

# By default the jobs of a dead worker come back after a minute, and one command in a thousand looks for them.
broker = RedisBroker(client=client, heartbeat_timeout=3000, maintenance_chance=300_000)
broker.add_middleware(Results(backend=RedisBackend(client=client)))
dramatiq.set_broker(broker)


@dramatiq.actor
def report(job):
    time.sleep(1)  # so that a killed worker has jobs in progress
    os.write(1, f"ran {job}\n".encode())


@dramatiq.actor(store_results=True, max_retries=1, min_backoff=100)
def divide(a, b):
    return a // b


def produce():
    for job in map(int, sys.stdin):
        try:
            report.send(job)
            print("queued", job, flush=True)
        except redis.RedisError as error:
            print("error", error)
            print("failed", job, flush=True)


def work():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    worker = dramatiq.Worker(broker)
    worker.start()
    signal.sigwait([signal.SIGTERM])
    worker.stop()


def scenario():
    check = TestCase()
    wait = {"block": True, "timeout": 60_000}
    broken = divide.send(1, 0)
    delayed = divide.send_with_options(args=(6, 2), delay=200)
    group = dramatiq.group(divide.message(2 * i, 2) for i in range(50)).run()
    check.assertEqual(list(group.get_results(**wait)), list(range(50)))
    check.assertEqual(delayed.get_result(**wait), 3)
    check.assertRaises(ResultFailure, broken.get_result, **wait)
    broker.join("default", timeout=60_000)
    check.assertEqual(client.zcard("dramatiq:default.XQ"), 1)


print("ready", flush=True)
{"produce": produce, "work": work, "scenario": scenario}[sys.argv[1]]()
