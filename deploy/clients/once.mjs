// Makes the writes of an ioredis client take effect once, and retries them through a failover.
//
// Copy this file into your program. It needs Node.js 26 and shardkv's cluster version 8.
//
//   import { once } from "./once.mjs";
//
//   const redis = once(new Redis({ name: "mymaster", sentinels, failoverDetector: true }));
//
// The client then sends its commands, pipelines, transactions and scripts behind the prefix ONCE. It
// repeats them in their order after a lost connection, -TIMEOUT, -TRYAGAIN, -CLUSTERDOWN or -READONLY,
// in place of `maxRetriesPerRequest`, `enableOfflineQueue` and `autoResendUnfulfilledCommands`. If a
// failure ends a WATCH before its transaction has run, exec() gives null, as for a conflict.
// Duplicates of the client are covered too, so it can be BullMQ's `connection`.
// For plain Redis, set ONCE_OFF=1 in the environment.
//
// What it cannot cover:
//
// - A command that still fails a minute after it was first sent gets an OutcomeUnknownError. So does a
//   PUBLISH or a flush outside a transaction, if it fails once it is sent. It has then run once or not at all.
//   The same holds after `commandTimeout`, and if the client ends because `retryStrategy` gives up.
//   A blocking command's wait counts, so give it a timeout of a few seconds and send it in a loop.
// - A repeated write whose reply exceeded 64 KiB gets ONCELONG. It has run, but its reply is lost.
// - Writes that were sent behind a failed command and have already run stay ahead of it, and a
//   repeated read may see them.
// - Only `failoverDetector` or `socketTimeout` frees the client from a frozen node.
// - The client still emits "error" when a connection fails.
// - It refuses Redis.Cluster and `blockingTimeout`, and a transaction with SELECT, AUTH or another command
//   that changes the connection.

import { randomUUID } from "node:crypto";
import { Command } from "ioredis";

/** @import { Redis } from "ioredis" */
/** @typedef {Command["args"]} Prefix An id and a number, or nothing. */
/** @typedef {PromiseSettledResult<any>} Result */
/** @typedef {{ id: string, number: number }} Sequence An id, and the last number that was used with it. */

/**
 * @typedef {object} Request A command, or those from MULTI to EXEC.
 * @property {Command[]} commands
 * @property {object} [pipeline] Identifies the pipeline that it is part of.
 * @property {number} [watchedAt] How many failures there had been when its keys were watched.
 * @property {Sequence} [sequence] Is set by the first attempt.
 * @property {Result[]} [results] Those of the last attempt, one for each command.
 * @property {number} [deadline] When it is given up, by the wall clock. The monotonic one stops while the host is suspended.
 */

const PAUSE_MS = 200;
/** A script may list something longer as a key, but the nodes take it for data. */
const MAX_KEY_BYTES = 32 << 10;
const TRANSIENT = /^(TIMEOUT|TRYAGAIN|CLUSTERDOWN|READONLY) /;
/** ONCE would not keep these from running again. */
const UNREPEATABLE = /^(s?publish|flushdb|flushall)$/i;
/** ioredis sends these while it connects. */
const HANDSHAKE = /^(hello|auth|select|client|readonly|info)$/i;
/** These change the state of the connection, which ioredis restores by itself. */
const STATEFUL = /^(hello|auth|select|reset|quit|monitor|[ps]?(un)?subscribe)$/i;

/** @type {Sequence[]} The cluster keeps a record for each id and shard, so ids are reused. */
const idle = [];
/** @type {WeakSet<Redis>} */
const covered = new WeakSet();

/**
 * Changes a client and returns it.
 * @template {Redis} Client
 * @param {Client} redis
 * @param {number} limitMs How long after its first sending a command may be repeated. It must be well
 *   below the nodes' `client.once_window`.
 * @returns {Client}
 */
export function once(redis, limitMs = 60_000) {
  if (redis.isCluster) throw new TypeError("once needs a Redis, not a Cluster");
  if (covered.has(redis) || process.env.ONCE_OFF === "1") return redis;
  if (redis.options.blockingTimeout) {
    throw new TypeError("once: blockingTimeout reports no element for a pop that may take one: use socketTimeout");
  }
  covered.add(redis);
  Object.assign(redis.options, { maxRetriesPerRequest: null, enableOfflineQueue: true, autoResendUnfulfilledCommands: true });

  const sender = new Sender(redis, limitMs);
  redis.sendCommand = (command, pipeline) => {
    sender.accept(command, pipeline);
    return command.promise;
  };
  const duplicate = redis.duplicate.bind(redis);
  redis.duplicate = /** @type {Client["duplicate"]} */ ((options) => once(duplicate(options), limitMs));
  return redis;
}

/** The command has run once or not at all. */
export class OutcomeUnknownError extends Error {
  name = "OutcomeUnknownError";
}

class ConnectionClosed extends Error {
  message = "Connection is closed.";
}

/** One transmission of a command. ioredis settles the copy, which leaves the command free to be repeated. */
class Copy extends Command {
  /**
   * @param {Command} original
   * @param {Prefix} prefix
   * @param {boolean} repeated
   */
  constructor(original, prefix, repeated) {
    super(original.name);
    this.args = original.args;
    this.original = original;
    this.prefix = prefix;
    this.repeated = repeated;
  }

  /** @param {object} socket */
  toWritable(socket) {
    // A script's command chooses EVAL for a socket that is new to it, and otherwise EVALSHA.
    const plain = this.original.toWritable(this.repeated ? {} : socket);
    if (this.prefix.length === 0 || hasName(this.original, "once")) return plain;
    return new Command("once", [...this.prefix, this.original.name, ...this.original.args]).toWritable(socket);
  }

  /** @type {Command["setReplyContext"]} */
  setReplyContext(context) {
    this.original.setReplyContext(context);
  }

  /** @type {Command["transformReply"]} */
  transformReply(reply) {
    return reply;
  }
}

/**
 * Sends the requests of one client, and repeats those that fail. ioredis cannot be left to do that:
 * it aborts a pipeline that is partly answered, and repeats a transaction without its WATCH.
 */
class Sender {
  #redis;
  #limitMs;
  #sendCommand;

  /** @type {Set<Request>} Not yet sent, in order. */
  #waiting = new Set();
  /** @type {Set<Request>} */
  #running = new Set();
  /** @type {Request[]} To be repeated, in order. Nothing else is sent meanwhile. */
  #failed = [];
  /** @type {Set<Copy>} Sent on the present connection, and not yet answered. */
  #copies = new Set();
  /** @type {WeakSet<Command>} Stateful commands that ioredis has got, and may send again. */
  #handedOver = new WeakSet();
  /** The last status that ioredis has emitted. It does so a tick after it has set it. */
  #emitted;
  /** @type {Command[] | undefined} The commands since MULTI. */
  #transaction;
  /** @type {number | undefined} The value of #failures at the first WATCH. */
  #watchedAt;
  #failures = 0;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /**
   * @param {Redis} redis
   * @param {number} limitMs
   */
  constructor(redis, limitMs) {
    this.#redis = redis;
    this.#limitMs = limitMs;
    this.#sendCommand = redis.sendCommand.bind(redis);
    this.#emitted = redis.status;
    for (const status of /** @type {const} */ (["connect", "ready", "close"])) {
      redis.prependListener(status, () => (this.#emitted = status));
    }
    redis.on("ready", () => this.#flush());
    redis.on("close", () => this.#dropCopies());
    redis.on("end", () => this.#rejectAll(new ConnectionClosed()));
  }

  /**
   * Takes a command from the program, or from ioredis itself.
   * @param {Command} command
   * @param {object} [pipeline]
   */
  accept(command, pipeline) {
    const { commandTimeout } = this.#redis.options;
    if (typeof commandTimeout === "number") command.setTimeout(commandTimeout);
    if (command instanceof Copy) {
      if (this.#copies.has(command)) this.#sendCommand(command);
    } else if (this.#handedOver.has(command)) {
      this.#sendCommand(command);
    } else if (!pipeline && this.#isSetUp(command)) {
      command.promise.catch((error) => hasMessage(error, /^(WRONGPASS|NOAUTH) /) && this.#rejectAll(error));
      this.#sendCommand(command);
    } else if (this.#transaction || hasName(command, "multi")) {
      this.#addToTransaction(command, pipeline);
    } else {
      if (hasName(command, "watch")) this.#watchedAt ??= this.#failures;
      if (hasName(command, "unwatch") || hasName(command, "reset")) this.#watchedAt = undefined;
      this.#submit({ commands: [command], pipeline });
    }
  }

  /**
   * Says whether ioredis sends the command to set up a connection. It restores the database and the
   * subscriptions before it emits "connect" or "ready". The program's own must wait for their turn.
   * @param {Command} command
   */
  #isSetUp(command) {
    const { status } = this.#redis;
    const restoring = status !== this.#emitted;
    if (status === "ready") return restoring && STATEFUL.test(command.name);
    if (status !== "connect" || !HANDSHAKE.test(command.name)) return false;
    return restoring || !hasName(command, "select");
  }

  /**
   * @param {Command} command
   * @param {object} [pipeline]
   */
  #addToTransaction(command, pipeline) {
    const commands = (this.#transaction ??= []);
    commands.push(command);
    if (hasName(command, "exec") || hasName(command, "discard")) {
      const watchedAt = hasName(command, "exec") ? this.#watchedAt : undefined;
      this.#transaction = undefined;
      this.#watchedAt = undefined;
      const stateful = commands.map((queued) => String(wordsOf(queued)[0])).find((name) => STATEFUL.test(name));
      if (stateful) this.#refuse(commands, stateful);
      else this.#submit({ commands, pipeline, watchedAt });
    } else if (!pipeline) {
      // The program may wait for this reply before it sends EXEC.
      command.resolve(queuedReply(command));
    }
  }

  /**
   * Refuses a transaction whose repeat would meet another database, user or mode.
   * @param {Command[]} commands
   * @param {string} name
   */
  #refuse(commands, name) {
    this.#finish({ commands }, new Error(`once: a transaction with ${name.toUpperCase()} cannot be repeated: send that before MULTI`));
    this.#redis.unwatch().catch(() => {}); // A failure ends the watches too.
  }

  /** @param {Request} request */
  #submit(request) {
    if (this.#redis.status === "end") return this.#finish(request);
    // A failure to connect is reported as an event.
    if (this.#redis.status === "wait") this.#redis.connect().catch(() => {});
    request.deadline = Date.now() + this.#limitMs;
    this.#waiting.add(request);
    this.#flush();
  }

  /** Sends what can be sent now, and sets the timer for the rest. */
  #flush() {
    for (const request of this.#waiting) {
      const [command] = request.commands;
      const stateful = STATEFUL.test(command.name);
      const offline = this.#redis.status !== "ready" || !this.#redis.stream.writable;
      const overdue = (offline || request.sequence) && isLate(request);
      const timedOut = !stateful && request.commands.at(-1)?.isSettled;
      if (overdue || timedOut) {
        this.#failures++; // It may be a WATCH.
        this.#waiting.delete(request);
        this.#finish(request);
        continue;
      }
      // A stateful command waits until nothing before it can need repeating.
      const held = stateful ? this.#running.size > 0 : offline;
      if (held || this.#failed.length > 0) break;
      this.#waiting.delete(request);
      if (stateful) {
        command.pipelineIndex = undefined; // ioredis would abort the rest of a pipeline after a lost connection.
        this.#handedOver.add(command);
        this.#sendCommand(command);
      } else {
        this.#run(request);
      }
    }
    if (!this.#timer && this.#running.size === 0 && this.#failed.length + this.#waiting.size > 0) {
      this.#timer = setTimeout(() => this.#retry(), PAUSE_MS);
    }
  }

  /** Puts the failed requests before the waiting ones. */
  #retry() {
    this.#timer = undefined;
    if (this.#running.size > 0) return; // These may fail too. The last of them sets the timer again.
    const atStandby = this.#failed.some(({ results }) => hasMessage(reasonOf(results?.at(-1)), /^READONLY /));
    this.#waiting = new Set([...this.#failed, ...this.#waiting]);
    this.#failed = [];
    // A new connection may reach the new primary.
    if (atStandby && this.#redis.status === "ready") this.#redis.disconnect(true);
    this.#flush();
  }

  /** @param {Request} request */
  async #run(request) {
    const [command] = request.commands;
    if (!request.sequence) request.deadline = Date.now() + this.#limitMs;
    this.#running.add(request);
    request.results = await this.#attempt(request);
    if (!this.#running.delete(request)) return; // The client has ended.

    const behindFailure = request.pipeline && request.pipeline === this.#failed.at(-1)?.pipeline;
    const failed = behindFailure || isTransient(reasonOf(request.results.at(-1)));
    if (failed && !UNREPEATABLE.test(String(wordsOf(command)[0]))) {
      this.#failures++;
      this.#failed.push(request);
    } else {
      this.#finish(request);
    }
    this.#flush();
  }

  /**
   * @param {Request} request
   * @returns {Promise<Result[]>}
   */
  #attempt(request) {
    const { commands, watchedAt } = request;
    const repeated = request.sequence !== undefined;
    request.sequence ??= takeSequence();
    const own = commands.findLast((command) => hasName(command, "once"));
    const prefix = own ? own.args.slice(0, 2) : [request.sequence.id, request.sequence.number];
    if (watchedAt !== undefined && watchedAt !== this.#failures) return this.#resolveWatched(request, prefix);
    return this.#transmit(commands, prefix, repeated);
  }

  /**
   * Ends a transaction whose watches may be gone. If it has run, it is repeated to get its stored reply.
   * @param {Request} request
   * @param {Prefix} prefix
   * @returns {Promise<Result[]>}
   */
  async #resolveWatched(request, prefix) {
    const { commands } = request;
    try {
      const cancelled = await this.#cancel(commands, prefix);
      // A late script may have missed the transaction's record.
      if (isLate(request)) throw new OutcomeUnknownError("once: the outcome is unknown: the node has answered too late");
      if (cancelled) {
        return commands.map((command) => ({ status: "fulfilled", value: hasName(command, "exec") ? null : queuedReply(command) }));
      }
    } catch (reason) {
      return commands.map(() => ({ status: "rejected", reason }));
    }
    this.#failures++; // This EXEC also ends any watch that has begun meanwhile.
    return this.#transmit(commands, prefix, true);
  }

  /**
   * Makes sure that a transaction never runs, or returns false if it already has.
   * An empty script takes the transaction's number, in the shard of its first key.
   * @param {Command[]} commands
   * @param {Prefix} prefix
   */
  async #cancel(commands, prefix) {
    await this.#call("unwatch", []);
    const keys = await this.#firstKey(commands.slice(1, -1));
    try {
      await this.#call("once", [...prefix, "eval", "return 0", keys.length, ...keys]);
      return true;
    } catch (error) {
      if (hasMessage(error, /^ONCE /)) return false;
      throw error;
    }
  }

  /**
   * Returns an array of the commands' first key, which is empty if they have none.
   * @param {Command[]} commands
   * @returns {Promise<Buffer[]>}
   */
  async #firstKey(commands) {
    for (const command of commands) {
      const words = wordsOf(command);
      if (/^spublish$/i.test(String(words[0]))) continue; // GETKEYS would name its channel.
      try {
        /** @type {Buffer[]} */
        const keys = await this.#call("command", ["getkeys", ...words]);
        const key = keys.find(({ length }) => length <= MAX_KEY_BYTES);
        if (key) return [key];
      } catch (error) {
        if (!hasMessage(error, /no key arguments|Invalid arguments/)) throw error;
      }
    }
    return [];
  }

  /**
   * Sends a command of this file's own, without repeating it.
   * @param {string} name
   * @param {Command["args"]} args
   */
  async #call(name, args) {
    const [result] = await this.#transmit([new Command(name, args)], [], false);
    if (result.status === "rejected") throw result.reason;
    return result.value;
  }

  /**
   * Sends copies of commands, the last of them behind the prefix.
   * @param {Command[]} commands
   * @param {Prefix} prefix
   * @param {boolean} repeated
   */
  #transmit(commands, prefix, repeated) {
    const socket = this.#redis.stream;
    if (!socket.writableCorked) {
      // The commands of a pipeline leave in one write.
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    const replies = commands.map((command, i) => {
      const copy = new Copy(command, i === commands.length - 1 ? prefix : [], repeated);
      this.#copies.add(copy);
      this.#sendCommand(copy);
      return copy.promise.finally(() => this.#copies.delete(copy));
    });
    return Promise.allSettled(replies);
  }

  /**
   * Gives the program the results of a request's last attempt.
   * @param {Request} request
   * @param {Error} [cause] Why the client has given it up.
   */
  #finish({ commands, results, sequence }, cause) {
    if (sequence) idle.push(sequence);
    commands.forEach((command, i) => {
      const result = results?.[i];
      if (result?.status === "fulfilled") command.resolve(result.value);
      else command.reject(cause ?? (result ? explain(result.reason) : new ConnectionClosed()));
    });
  }

  #dropCopies() {
    this.#failures++;
    for (const copy of this.#copies) copy.reject(new ConnectionClosed());
    this.#copies.clear();
  }

  /** @param {Error} cause */
  #rejectAll(cause) {
    for (const request of [...this.#failed, ...this.#running, ...this.#waiting]) this.#finish(request, cause);
    this.#failed = [];
    this.#running.clear();
    this.#waiting.clear();
  }
}

function takeSequence() {
  const sequence = idle.pop() ?? { id: randomUUID(), number: 0 };
  sequence.number++;
  return sequence;
}

/** @param {Error | undefined} error */
function isTransient(error) {
  // ioredis aborts the rest of a transaction whose connection closed while it was being written.
  return error instanceof ConnectionClosed || error?.name === "AbortError" || hasMessage(error, TRANSIENT);
}

/**
 * Returns what the program gets for the error of a last attempt.
 * @param {Error} cause
 */
function explain(cause) {
  if (isTransient(cause)) return new OutcomeUnknownError(`once: the outcome is unknown: ${cause.message}`, { cause });
  if (!hasMessage(cause, /^ERR unknown command 'once'/i)) return cause;
  return new Error("once: this server is not shardkv: set ONCE_OFF=1 in the environment", { cause });
}

/** @type {(command: Command) => Command["args"]} Returns the name and the arguments behind the program's own prefix. */
const wordsOf = (command) => (hasName(command, "once") ? command.args.slice(2) : [command.name, ...command.args]);

/** @type {(request: Request) => boolean} */
const isLate = (request) => Date.now() > Number(request.deadline);

/** @type {(result: Result | undefined) => Error | undefined} */
const reasonOf = (result) => (result?.status === "rejected" ? result.reason : undefined);

/** @type {(command: Command) => Buffer} Returns what a server answers to MULTI, or to a command that it queues. */
const queuedReply = (command) => Buffer.from(hasName(command, "multi") ? "OK" : "QUEUED");

/** @type {(command: Command, name: string) => boolean} */
const hasName = (command, name) => command.name.toLowerCase() === name;

/** @type {(error: unknown, pattern: RegExp) => boolean} */
const hasMessage = (error, pattern) => error instanceof Error && pattern.test(error.message);
