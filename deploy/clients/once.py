"""Makes the writes of a redis-py client take effect once, and retries them through a failover.

Copy this file into your program. It needs Python 3.15 and shardkv's cluster version 8.

    from once import once

    client = once(redis.Sentinel(nodes, socket_timeout=2).master_for("mymaster"))

The client then sends its commands, pipelines, transactions and scripts behind the prefix ONCE. It
repeats them after a lost connection, its own timeout, -TIMEOUT, -TRYAGAIN, -CLUSTERDOWN or -READONLY,
in place of its own `retry`. If a failure ends a WATCH before its transaction has run, the program gets
a WatchError, as for a conflict. Threads and forked processes may share the client.
For plain Redis, set ONCE_OFF=1 in the environment.

What it cannot cover:

- A command that still fails a minute after it was first sent raises OutcomeUnknownError. So does a
  PUBLISH or a flush outside a transaction, if it fails once it is sent. It has then run once or not at all.
  A blocking command's wait counts, so give it a timeout of a few seconds and send it in a loop.
- A repeated write whose reply exceeded 64 KiB raises ONCELONG. It has run, but its reply is lost.
- A pipeline is repeated from its first failed command. Later writes that have already run stay
  ahead of that one, and a repeated read may see them.
- Only `socket_timeout` frees the client from a frozen node. Blocking commands must wait less than that.
- Reads bypass the client-side cache.
- It refuses a pipeline or transaction with SELECT, AUTH, HELLO or RESET.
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
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import redis
from redis import exceptions
from redis.backoff import NoBackoff
from redis.client import NEVER_DECODE, Pipeline
from redis.retry import Retry

__all__ = ["OutcomeUnknownError", "once"]

_FIRST_PAUSE = 0.05  # seconds
_LONGEST_PAUSE = 1.0
_MAX_KEY_BYTES = 32 << 10  # A script may list something longer as a key, but the nodes take it for data.
_ENDS_CONNECTION = (exceptions.ConnectionError, exceptions.TimeoutError, exceptions.ReadOnlyError)
_WATCH_ENDED = "A failure ended the watch, and the transaction has not run."
_UNREPEATABLE = {"PUBLISH", "SPUBLISH", "FLUSHDB", "FLUSHALL"}  # ONCE would not keep these from running again.
_STATEFUL = {"SELECT", "AUTH", "HELLO", "RESET"}  # After these, a repeat would have another database or user.

type _Prefix = tuple[Any, ...]  # ONCE, an id and a number
type _Command = tuple[tuple[Any, ...], dict[str, Any]]  # arguments and options, as a Pipeline holds them


class OutcomeUnknownError(exceptions.ConnectionError, exceptions.TimeoutError, exceptions.ResponseError):
    """The command has run once or not at all. A handler for any failure that can cause this catches it."""


def once[Client: redis.Redis](client: Client, limit: float = 60) -> Client:
    """Changes `client` and returns it.

    A command may be repeated for `limit` seconds after it was first sent. That must be well below the
    nodes' `client.once_window`.
    """
    if not isinstance(client, redis.Redis) or isinstance(client, Pipeline):
        raise TypeError(f"once needs a redis.Redis, not {type(client)}")
    if os.environ.get("ONCE_OFF") == "1":
        return client
    pool = client.connection_pool
    execute = client.execute_command
    callbacks = client.response_callbacks

    def execute_command(*args: Any, **options: Any) -> Any:
        if _name(args) in _UNREPEATABLE:  # Only a pipeline knows whether it has sent its commands.
            return pipeline(transaction=False).pipeline_execute_command(*args, **options).execute()[0]
        with _prefixes(1) as [prefix]:
            args, options = _cover(prefix, (args, options))
            return _Attempts(client, limit).run(lambda: execute(*args, **options))

    def pipeline(transaction: bool = True, shard_hint: Any = None) -> Pipeline:
        return _Pipeline(client, transaction, shard_hint, limit)

    def parse_reply(reply: Any, covered: str | None = None, **options: Any) -> Any:
        if covered is not None and covered in callbacks:
            return callbacks[covered](reply, **options)
        return reply

    client.set_response_callback("ONCE", parse_reply)
    client.execute_command = execute_command  # type: ignore[method-assign]
    client.pipeline = pipeline  # type: ignore[method-assign]
    client.set_retry = partial(_set_retry, pool)  # type: ignore[method-assign]
    retries = any(pool.connection_kwargs.get(option) for option in ("retry_on_timeout", "retry_on_error"))
    client.set_retry(client.get_retry() or Retry(NoBackoff(), int(retries)))
    if isinstance(pool, redis.SentinelConnectionPool):
        sentinel = pool.sentinel_manager
        sentinel.discover_master = partial(_discover_master, sentinel)
    return client


def _set_retry(pool: redis.ConnectionPool, retry: Retry) -> None:
    """Leaves redis-py's retries to other users of the pool, such as subscribers.

    They would repeat any command, however late, and replace a connection that has watches.
    """
    if getattr(retry.is_retryable, "func", None) is not _is_retryable:
        retry = copy.copy(retry)
        retry.is_retryable = partial(_is_retryable, retry.is_retryable)
    pool.set_retry(retry)


def _is_retryable(own_test: Callable[[Exception], bool] | None, error: Exception) -> bool:
    return not _attempting.get() and (own_test is None or own_test(error))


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
            except exceptions.RedisError as error:
                if self.watching and isinstance(error, _ENDS_CONNECTION):
                    self.reset()
                    raise exceptions.WatchError(_WATCH_ENDED) from error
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
            return _Attempts(self, self._limit).run(attempt)

    def execute(self, raise_on_error: bool = True) -> list[Any]:
        commands = self.command_stack
        if not commands and not self.watching:
            return []
        if stateful := _STATEFUL.intersection(_name(args) for args, _ in commands):
            self.reset()
            raise exceptions.DataError(f"once: a pipeline with {min(stateful)} cannot be repeated: use another client")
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
        replies: dict[int, Any] = {}
        rest = list(range(len(commands)))

        def attempt() -> None:
            nonlocal rest
            self.connection = self.connection or self.connection_pool.get_connection()  # If this fails, none is sent.
            try:
                results = send([covered[i] for i in rest])
            except exceptions.RedisError as error:
                if not _is_transient(error):
                    raise
                results = [error] * len(rest)
            latest = dict(zip(rest, results, strict=True))
            failed = [i for i in rest if _is_transient(latest[i])]
            replies.update(latest | {i: _unknown(latest[i]) for i in failed})
            rest = [i for i in rest if failed and i >= failed[0] and _name(covered[i][0]) not in _UNREPEATABLE]
            if rest:
                raise latest[failed[0]]

        with _prefixes(len(commands)) as prefixes:
            covered = list(map(_cover, prefixes, commands, strict=True))
            try:
                _Attempts(self, self._limit).run(attempt)
            except OutcomeUnknownError:
                if not replies:
                    raise
        return [_explain(reply) for reply in replies.values()]

    def _run_transaction(self, commands: list[_Command], send: Callable[[list[_Command]], list[Any]]) -> list[Any]:
        attempts = _Attempts(self, self._limit)

        def send_watched() -> list[Any] | None:
            try:
                return send(covered)
            except exceptions.RedisError as error:
                # Pipeline turns a lost connection into a WatchError, even if EXEC has run.
                cause = error.__context__ if isinstance(error, exceptions.WatchError) else error
                if not _is_transient(cause):
                    raise
                attempts.failure = cause
                return None

        with _prefixes(1) as [prefix]:
            for args, _ in commands:
                if _has_prefix(args):
                    prefix = args[:3]
            covered = [_cover(prefix, command) for command in commands]
            if self.watching:
                if (replies := attempts.run(send_watched)) is not None:
                    return replies
                # The watches are gone, so the transaction may be repeated only to get its stored reply.
                cancelled = attempts.run(lambda: self._cancel(prefix, covered))
                attempts.check_deadline()  # A late script may have missed the transaction's record.
                if cancelled:
                    raise exceptions.WatchError(_WATCH_ENDED)
            return attempts.run(lambda: send(covered))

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
        if _name(args) == "SPUBLISH":  # GETKEYS would name its channel.
            continue
        try:
            # With a name in bytes, redis-py leaves the reply as it is.
            keys = client.execute_command(b"COMMAND", "GETKEYS", *_words(args), **{NEVER_DECODE: True})
        except exceptions.ResponseError as error:
            if re.search("no key arguments|Invalid arguments", str(error)):
                continue
            raise
        for key in keys:
            if len(key) <= _MAX_KEY_BYTES:
                return [key]
    return []


def _upper(word: Any) -> str:
    return (word.decode(errors="replace") if isinstance(word, bytes) else str(word)).upper()


def _has_prefix(args: Sequence[Any]) -> bool:
    return len(args) > 3 and _upper(args[0]) == "ONCE"


def _words(args: Sequence[Any]) -> Sequence[Any]:
    """Returns the arguments of a command behind its prefix."""
    return args[3:] if _has_prefix(args) else args


def _name(args: Sequence[Any]) -> str:
    return _upper(_words(args)[0])


def _cover(prefix: _Prefix, command: _Command) -> _Command:
    """Puts the prefix before a command, unless the program has given it one."""
    args, options = command
    if _has_prefix(args):
        return command
    name = args[0]  # It may be two words, such as "XGROUP CREATE".
    return (*prefix, *name.split(), *args[1:]), {**options, "covered": name}


def _is_transient(error: object) -> bool:
    if isinstance(error, (exceptions.AuthenticationError, exceptions.AuthorizationError, OutcomeUnknownError)):
        return False
    if isinstance(error, (*_ENDS_CONNECTION, exceptions.TryAgainError, exceptions.ClusterDownError)):
        return True
    return isinstance(error, exceptions.ResponseError) and str(error).startswith("TIMEOUT ")


def _unknown(failure: object) -> OutcomeUnknownError:
    return OutcomeUnknownError(f"once: the outcome is unknown: {failure}")


def _explain[T](reply: T) -> T:
    """Adds advice to the error of a server that does not know the prefix."""
    if isinstance(reply, exceptions.ResponseError) and "unknown command 'once'" in str(reply).lower():
        reply.args = ("once: this server is not shardkv: set ONCE_OFF=1 in the environment",)
    return reply


_attempting = ContextVar("attempting", default=False)


class _Attempts:
    """The attempts at one command, pipeline or transaction. They end before its records can be gone."""

    def __init__(self, client: redis.Redis, limit: float) -> None:
        self._client = client
        self._deadline = time.time() + limit  # The monotonic clock stops while the host is suspended.
        self._pause = _FIRST_PAUSE
        self.failure: BaseException | None = None

    def run[T](self, attempt: Callable[[], T]) -> T:
        while True:
            if self.failure:
                self._prepare_repeat()
            try:
                with _attempting.set(True):
                    return attempt()
            except exceptions.RedisError as error:
                if not _is_transient(error):
                    _explain(error)
                    raise
                self.failure = error

    def check_deadline(self) -> None:
        if time.time() > self._deadline:
            raise _unknown(self.failure) from self.failure

    def _prepare_repeat(self) -> None:
        if isinstance(self.failure, exceptions.ReadOnlyError):  # A new connection may reach the new primary.
            self._client.connection_pool.disconnect(inuse_connections=False)
            if self._client.connection:
                with self._client.single_connection_lock:
                    self._client.connection.disconnect()
        time.sleep(self._pause)
        self._pause = min(2 * self._pause, _LONGEST_PAUSE)
        self.check_deadline()


@dataclass
class _Sequence:
    """An id, and the last number that was used with it."""

    id: str = field(default_factory=lambda: uuid.uuid4().hex)
    number: int = 0


# The cluster keeps a record for each id and shard, so ids are reused. They are listed by process id,
# since a child must not use its parent's. Threads need no lock, because append and pop are atomic.
_idle: dict[int, list[_Sequence]] = {}
if hasattr(os, "register_at_fork"):  # Windows cannot fork.
    os.register_at_fork(after_in_child=_idle.clear)  # A child may get the process id of an ancestor.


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
