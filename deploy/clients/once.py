"""Makes the writes of a redis-py client take effect once, and retries them through a failover.

Copy this file into your program. It needs Python 3.15 and shardkv's cluster version 8.

    from once import once

    client = once(redis.Sentinel(nodes, socket_timeout=2).master_for("mymaster"))

The client then sends its commands, pipelines, transactions and scripts behind the prefix ONCE. It
repeats them after a lost connection, its own timeout, -TIMEOUT, -TRYAGAIN or -CLUSTERDOWN. If a
failure ends a WATCH before its transaction has run, the program gets a WatchError, as for a conflict.
Threads and forked processes may share the client.

What it cannot cover:

- After a minute of failures it raises the last one. The write has then run once or not at all.
- A repeated write whose reply exceeded 64 KiB raises ONCELONG. It has run, but its reply is lost.
- A PUBLISH outside a transaction, or a flush, may run twice.
- A pipeline is repeated from its first failed command. Later writes that have already run stay
  ahead of that one, and a repeated read may see them.
- Only `socket_timeout` frees the client from a frozen node. Blocking commands must wait less than that.
- Reads bypass the client-side cache.
- It does not cover redis.asyncio, RedisCluster, `client.client()`, SELECT or MULTI sent as single
  commands, or code that takes connections from the pool itself, as Celery does.
"""

import copy
import os
import re
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import redis
from redis import exceptions
from redis.client import NEVER_DECODE, Pipeline

__all__ = ["once"]

_FIRST_PAUSE = 0.05  # seconds
_LONGEST_PAUSE = 1.0

type _Prefix = tuple[Any, ...]  # ONCE, an id and a number
type _Command = tuple[tuple[Any, ...], dict[str, Any]]  # arguments and options, as a Pipeline holds them


def once[Client: redis.Redis](client: Client, limit: float = 60) -> Client:
    """Changes `client` and returns it.

    A command is repeated for `limit` seconds, which must be well below the nodes' `client.once_window`.
    """
    if not isinstance(client, redis.Redis) or isinstance(client, Pipeline):
        raise TypeError(f"once needs a redis.Redis, not {type(client)}")
    execute = client.execute_command
    callbacks = client.response_callbacks

    def execute_command(*args: Any, **options: Any) -> Any:
        with _prefixes(1) as [prefix]:
            args, options = _cover(prefix, (args, options))
            return _retry(limit, lambda: execute(*args, **options))

    def pipeline(transaction: bool = True, shard_hint: Any = None) -> Pipeline:
        return _Pipeline(client, transaction, shard_hint, limit)

    def parse_reply(reply: Any, covered: str | None = None, **options: Any) -> Any:
        if covered is not None and covered in callbacks:
            return callbacks[covered](reply, **options)
        return reply

    client.set_response_callback("ONCE", parse_reply)
    client.execute_command = execute_command  # type: ignore[method-assign]
    client.pipeline = pipeline  # type: ignore[method-assign]
    if isinstance(client.connection_pool, redis.SentinelConnectionPool):
        sentinel = client.connection_pool.sentinel_manager
        sentinel.discover_master = partial(_discover_master, sentinel)
    return client


def _discover_master(sentinel: redis.Sentinel, service_name: str) -> Any:
    """Asks for the master with a private list of the sentinels.

    redis-py moves the one that answers to the front of its list. Threads that do so at once overwrite
    other entries, and after a few failovers the list may hold only a dead node.
    """
    private = copy.copy(sentinel)
    private.sentinels = list(sentinel.sentinels)
    address = type(sentinel).discover_master(private, service_name)
    sentinel.sentinels = private.sentinels
    return address


class _Pipeline(Pipeline):
    command_stack: list[_Command]
    transaction: Any  # Pipeline stores a bool under the name of an inherited method.

    def __init__(self, client: redis.Redis, transaction: bool, shard_hint: Any, limit: float) -> None:
        super().__init__(client.connection_pool, client.response_callbacks, transaction, shard_hint)
        self._limit = limit

    def immediate_execute_command(self, *args: Any, **options: Any) -> Any:
        """Sends WATCH, or a command between WATCH and MULTI."""
        send = super().immediate_execute_command

        def attempt() -> Any:
            try:
                return send(*args, **options)
            except exceptions.RedisError:
                if self.connection and not self.watching:
                    # A failed WATCH stays with its connection, and would fail the next user's transaction.
                    self.connection.disconnect()
                    # Only a connection that comes from the pool asks Sentinel for the master again.
                    self.connection_pool.release(self.connection)
                    self.connection = None
                raise

        with _prefixes(1) as [prefix]:
            if args[0] not in {"WATCH", *self.UNWATCH_COMMANDS}:  # Pipeline looks for these names.
                args, options = _cover(prefix, (args, options))
            return _retry(self._limit, attempt)

    def execute(self, raise_on_error: bool = True) -> list[Any]:
        commands = self.command_stack
        atomic = self.transaction or self.explicit_transaction
        send = partial(self._send, self.scripts, atomic)
        if atomic:
            return self._run_transaction(commands, partial(send, raise_on_error=raise_on_error))
        replies = self._run_pipeline(commands, partial(send, raise_on_error=False))
        if raise_on_error:
            self.raise_first_error(commands, replies)
        return replies

    def reset(self) -> None:  # type: ignore[override]  # Pipeline hides the command RESET too.
        try:
            super().reset()
        except exceptions.TimeoutError:
            # The node did not answer UNWATCH, and a closed connection needs none.
            if self.connection:
                self.connection.disconnect()
            self.watching = False
            super().reset()

    def _send(self, scripts: set[Any], atomic: bool, commands: list[_Command], raise_on_error: bool) -> list[Any]:
        """Makes one attempt, after which the pipeline is empty and watches nothing."""
        self.command_stack = commands
        self.scripts = scripts
        self.explicit_transaction = atomic
        try:
            return super().execute(raise_on_error)
        finally:
            self.reset()

    def _run_pipeline(self, commands: list[_Command], send: Callable[[list[_Command]], list[Any]]) -> list[Any]:
        replies: list[Any] = []
        done = 0  # commands before the first failure

        def attempt() -> None:
            nonlocal done
            replies[done:] = send(covered[done:])
            for reply in replies[done:]:
                if _is_transient(reply):
                    raise reply
                done += 1

        with _prefixes(len(commands)) as prefixes:
            covered = list(map(_cover, prefixes, commands, strict=True))
            try:
                _retry(self._limit, attempt)
            except exceptions.ResponseError as error:
                if error not in replies:
                    raise
        return replies

    def _run_transaction(self, commands: list[_Command], send: Callable[[list[_Command]], list[Any]]) -> list[Any]:
        with _prefixes(1) as [prefix]:
            for args, _ in commands:
                if _has_prefix(args):
                    prefix = args[:3]
            covered = [_cover(prefix, command) for command in commands]
            if self.watching:
                try:
                    return send(covered)
                except exceptions.RedisError as error:
                    # Pipeline turns a lost connection into a WatchError, even if EXEC has run.
                    cause = error.__context__ if isinstance(error, exceptions.WatchError) else error
                    if not _is_transient(cause):
                        raise
                # The watches are gone, so the transaction may be repeated only to get its stored reply.
                if _retry(self._limit, lambda: self._cancel(prefix, covered)):
                    raise exceptions.WatchError("A failure ended the watch, and the transaction has not run.")
            return _retry(self._limit, lambda: send(covered))

    def _cancel(self, prefix: _Prefix, covered: list[_Command]) -> bool:
        """Makes sure that a transaction never runs, or returns False if it already has.

        An empty script takes the transaction's number, in the shard of its first key.
        """
        plain = redis.Redis(connection_pool=self.connection_pool)
        keys = _first_key(plain, covered)
        try:
            plain.execute_command(*prefix, "EVAL", "return 0", len(keys), *keys)
        except exceptions.ResponseError as error:
            if str(error).startswith("ONCE "):
                return False
            raise
        return True


def _first_key(client: redis.Redis, covered: list[_Command]) -> list[bytes]:
    """Returns a list of the commands' first key, which is empty if they have none."""
    for args, _ in covered:
        words = args[3:]
        if words[0].upper() in ("SPUBLISH", b"SPUBLISH"):  # GETKEYS would name its channel.
            continue
        try:
            # With a name in bytes, redis-py leaves the reply as it is.
            keys = client.execute_command(b"COMMAND", "GETKEYS", *words, **{NEVER_DECODE: True})
        except exceptions.ResponseError as error:
            if re.search("no key arguments|Invalid arguments", str(error)):
                continue
            raise
        if keys:
            return [keys[0]]
    return []


def _has_prefix(args: Sequence[Any]) -> bool:
    return args[0].upper() in ("ONCE", b"ONCE")


def _cover(prefix: _Prefix, command: _Command) -> _Command:
    """Puts the prefix before a command, unless the program has given it one."""
    args, options = command
    if _has_prefix(args):
        return command
    name = args[0]  # It may be two words, such as "XGROUP CREATE".
    return (*prefix, *name.split(), *args[1:]), {**options, "covered": name}


def _is_transient(error: object) -> bool:
    if isinstance(error, (exceptions.AuthenticationError, exceptions.AuthorizationError)):
        return False
    if isinstance(error, (exceptions.ConnectionError, exceptions.TimeoutError)):
        return True
    if isinstance(error, (exceptions.TryAgainError, exceptions.ClusterDownError)):
        return True
    return isinstance(error, exceptions.ResponseError) and str(error).startswith("TIMEOUT ")


def _retry[T](limit: float, attempt: Callable[[], T]) -> T:
    """Repeats `attempt` until `limit` seconds after its first failure."""
    deadline = None
    pause = _FIRST_PAUSE
    while True:
        start = time.monotonic()
        try:
            return attempt()
        except exceptions.RedisError as error:
            if not _is_transient(error):
                raise
            now = time.monotonic()
            # A blocking command that has waited this long has met a new failure.
            blocked = now - start > limit and not isinstance(error, exceptions.TimeoutError)
            if deadline is None or blocked:
                deadline = now + limit
            if now >= deadline:
                raise
        time.sleep(pause)
        pause = min(2 * pause, _LONGEST_PAUSE)


@dataclass
class _Sequence:
    """An id, and the last number that was used with it."""

    id: str = field(default_factory=lambda: uuid.uuid4().hex)
    number: int = 0


# The cluster keeps a record for each id and shard, so ids are reused. They are listed by process id,
# since a child must not use its parent's. Threads need no lock, because append and pop are atomic.
_idle: dict[int, list[_Sequence]] = {}


@contextmanager
def _prefixes(count: int) -> Iterator[list[_Prefix]]:
    """Lends new prefixes, whose ids nothing else uses meanwhile."""
    idle = _idle.setdefault(os.getpid(), [])
    taken = []
    for _ in range(count):
        try:
            sequence = idle.pop()
        except IndexError:
            sequence = _Sequence()
        sequence.number += 1
        taken.append(sequence)
    try:
        yield [("ONCE", sequence.id, sequence.number) for sequence in taken]
    finally:
        idle.extend(reversed(taken))
