"""Carries out the orders of once_table_test.go through deploy/clients/once.py, each in a thread."""

import json
import os
import sys
import threading
from typing import Any
from unittest import mock

import redis
from redis.backoff import ConstantBackoff, NoBackoff
from redis.cache import CacheConfig
from redis.retry import Retry

from once import once

type Commands = list[list[str]]

LIMIT = int(os.environ["LIMIT_MS"]) / 1000
TIMEOUT = 0.7  # It is below the proxy's stallTime.
OPTIONS: dict[str, dict[str, Any]] = {
    "default": {},
    "no retries": {"retry": None},
    "own retry": {"retry": Retry(NoBackoff(), 3, (redis.ConnectionError,)), "socket_timeout": TIMEOUT},
    "endless retry": {"retry": Retry(ConstantBackoff(0.1), -1), "retry_on_error": [redis.RedisError]},
    "retry_on_timeout": {"retry": None, "retry_on_error": [redis.TimeoutError], "socket_timeout": TIMEOUT},
    "health checks": {"health_check_interval": 30},
    "single connection": {"single_connection_client": True},
    "blocking pool": {},
    "RESP2": {"protocol": 2},
    "cache": {"protocol": 3, "cache_config": CacheConfig()},
    "wrong password": {"username": "nobody", "password": "wrong"},
    "database 1": {"db": 1},
}


def connect(addr: str, options: str) -> redis.Redis:
    if options == "blocking pool":
        pool = redis.BlockingConnectionPool.from_url(f"redis://{addr}", max_connections=1, decode_responses=True)
        return once(redis.Redis.from_pool(pool), LIMIT)
    host, port = addr.split(":")
    return once(redis.Redis(host, int(port), decode_responses=True, **OPTIONS[options]), LIMIT)


def queue(pipe: Any, commands: Commands) -> Any:
    for command in commands:
        pipe.execute_command(*command)
    return pipe


def watch(client: redis.Redis, key: str, commands: Commands) -> list[Any]:
    def attempt(pipe: Any) -> None:
        seen = int(pipe.get(key) or 0)
        pipe.connection.next_health_check = 0  # If there are health checks, one is due.
        pipe.multi()
        queue(pipe, commands).set(key, seen + 1)

    return [client.transaction(attempt, key)[-2]]


def in_child(order: dict[str, Any], command: list[str]) -> int:
    """Returns the command's reply, which must be a small number."""
    if child := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    os._exit(connect(order["addr"], order["options"]).execute_command(*command))


def fork(order: dict[str, Any]) -> list[Any]:
    with mock.patch("os.getpid", return_value=1), connect(order["addr"], order["options"]) as client:
        client.ping()  # The children inherit the id that this has used.
        return [in_child(order, command) for command in order["commands"]]


def send(order: dict[str, Any]) -> list[Any]:
    commands = order["commands"]
    if order["way"] == "fork":
        return fork(order)
    with connect(order["addr"], order["options"]) as client:
        match order["way"]:
            case "each":
                return [client.execute_command(*command) for command in commands]
            case "watch":
                return watch(client, order["watched"], commands)
            case way:
                return list(queue(client.pipeline(way == "transaction"), commands).execute(raise_on_error=False))


def answer(order: dict[str, Any]) -> None:
    try:
        replies = send(order)
    except Exception as error:
        replies = [error]
    texts = [f"error: {reply}" if isinstance(reply, Exception) else str(reply) for reply in replies]
    os.write(1, f"{order['number']} {'; '.join(texts)}\n".encode())


for line in sys.stdin:
    threading.Thread(target=answer, args=[json.loads(line)]).start()
