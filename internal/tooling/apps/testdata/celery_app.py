"""Celery's tasks, with Redis as the broker and as the result backend."""

import os

from celery import Celery, signals

app = Celery(broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


def report(line):
    # A worker redirects sys.stdout to its log.
    os.write(1, f"{line}\n".encode())


@signals.worker_ready.connect
def ready(**_):
    report("\nready")


@app.task
def record(job):
    report(f"ran {job}")


@app.task
def divide(a, b):
    return a // b


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True)
def flaky(task):
    if task.request.retries < 2:
        raise task.retry(countdown=0.1)
    return task.request.retries
