"""Usage: rq_app.py produce|work|scenario. Without SENTINELS it connects to REDIS_URL."""

import logging
import os
import sys
from unittest import TestCase

import redis
from rq import Queue, Worker

if "SENTINELS" in os.environ:
    nodes = [addr.split(":") for addr in os.environ["SENTINELS"].split(",")]
    retry = redis.retry.Retry(redis.backoff.ConstantBackoff(0.5), 10)
    client = redis.Sentinel(nodes, retry=retry, sentinel_kwargs={"socket_timeout": 0.5, "retry": None}).master_for("mymaster")
else:
    client = redis.from_url(os.environ["REDIS_URL"])
queue = Queue(connection=client)


def produce():
    for job in map(int, sys.stdin):
        try:
            queue.enqueue("os.write", 1, f"ran {job}\n".encode())
            print("queued", job, flush=True)
        except redis.RedisError as error:
            print("error", error)
            print("failed", job, flush=True)


def work():
    logging.basicConfig(format="error %(message)s")
    Worker([queue], connection=client).work(logging_level="ERROR")


def scenario():
    check = TestCase()
    first = queue.enqueue("operator.floordiv", 6, 2)
    second = queue.enqueue("operator.add", 1, 1, depends_on=first)
    broken = queue.enqueue("operator.floordiv", 1, 0)
    check.assertEqual(second.latest_result(timeout=60).return_value, 2)
    check.assertEqual(first.return_value(), 3)
    check.assertIn("ZeroDivisionError", broken.latest_result(timeout=60).exc_string)
    check.assertEqual(queue.failed_job_registry.get_job_ids(), [broken.id])
    check.assertEqual(Worker.count(queue=queue), 1)


print("ready", flush=True)
{"produce": produce, "work": work, "scenario": scenario}[sys.argv[1]]()
