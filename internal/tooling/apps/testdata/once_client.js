// Usage: node once_client.js NAME. Writes through deploy/clients/once.mjs until its input ends.
// Each write counts, checks its count, and queues a job. Any rejection ends the program.
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, reportEvent } from "./once_connect.js";

/** @typedef {(key: string, n: number, job: string) => Promise<void>} Operation */

const PAUSE_MS = 20;
const name = process.argv[2];
const jobs = `${name}:jobs`;
const lua = "redis.call('LPUSH', KEYS[2], ARGV[1]) return redis.call('INCR', KEYS[1])";
const redis = connect({ scripts: { countAndPush: { numberOfKeys: 2, lua } } });
const duplicate = (options = {}) => redis.duplicate(options).on("error", reportEvent);
let stopped = false;
let written = false;

/** @param {[Error | null, unknown][]} results */
function replies(results) {
  for (const [error] of results) assert.ifError(error);
  return results.map(([, reply]) => reply);
}

/**
 * Requires that replies, errors and the state of a connection are as without the file.
 * @param {string} key
 */
async function checkReplies(key) {
  const bytes = Buffer.from([0, 255]);
  assert.equal(await redis.set(key, bytes), "OK");
  assert.deepEqual(await redis.getBuffer(key), bytes);
  await assert.rejects(redis.lpush(key, 1), /WRONGTYPE/);
  for (const kind of ["pipeline", "multi"]) {
    const hash = `${key}:${kind}`;
    const results = await redis[kind]().hset(hash, { field: 1 }).hgetall(hash).countAndPush(`${hash}:count`, `${key}:list`, 1).lpop(key).exec();
    assert.match(results.pop()[0].message, /WRONGTYPE/);
    assert.deepEqual(replies(results), [1, { field: "1" }, 1]);
  }
  await redis.zadd(`${key}:zset`, 1, "member");
  assert.deepEqual(await redis.zrange(`${key}:zset`, 0, -1, "WITHSCORES"), ["member", "1"]);
  for (let i = 0; i < 2; i++) assert.equal(await redis.call("ONCE", key, 0, "INCR", `${key}:own`), 1);

  const other = duplicate({ lazyConnect: true, keyPrefix: `${key}:` });
  await other.multi({ pipeline: false });
  assert.equal(await other.incr("count"), "QUEUED");
  assert.deepEqual(await other.exec(), [[null, 1]]);
  const inTurn = [other.incr("count"), other.select(1), other.incr("count"), other.select(0), other.incr("count")];
  assert.deepEqual(await Promise.all(inTurn), [2, "OK", 1, "OK", 3]);
  const blocked = other.brpop("empty", 0);
  other.disconnect();
  await assert.rejects(blocked, /Connection is closed/);

  const impatient = connect({}, 200);
  await assert.rejects(impatient.eval("return redis.error_reply('TRYAGAIN for ever')", 1, key));
  impatient.disconnect();
}

/** @type {Operation} */
async function command(key, n, job) {
  assert.equal(await redis.incr(key), n);
  await redis.lpush(jobs, job);
}

/** @type {Operation} */
async function pipeline(key, n, job) {
  const [first, , other, read] = replies(await redis.pipeline().incr(key).lpush(jobs, job).incr(`${key}:other`).get(key).exec());
  assert.deepEqual([first, other, read], [n, n, String(n)]);
}

/** @type {Operation} */
async function transaction(key, n, job) {
  assert.deepEqual(replies(await redis.multi().incr(key).incr(`${key}:other`).lpush(jobs, job).exec()).slice(0, 2), [n, n]);
}

/** @type {Operation} */
async function script(key, n, job) {
  assert.equal(await redis.countAndPush(key, jobs, job), n);
}

/**
 * Contends with another connection, so a transaction that runs without its watch miscounts.
 * @param {import("ioredis").Redis} own
 * @returns {Operation}
 */
const watch = (own) => async (key, n, job) => {
  const shared = `${name}:shared`;
  for (;;) {
    await own.watch(shared);
    const seen = Number(await own.get(shared));
    // The first two commands have no key to place the record.
    const results = await own.multi().ping().spublish("channel", job).incr(key).incr(shared).lpush(jobs, job).exec();
    if (results) return assert.deepEqual(replies(results).slice(2, 4), [n, seen + 1]);
  }
};

/** @param {[string, Operation]} entry */
async function write([kind, operation]) {
  const key = `${name}:${kind}`;
  for (let n = 1, last = false; !last; n++) {
    await operation(key, n, `${key}:${n}`);
    console.log(`queued ${key}:${n}`);
    last = stopped;
    await sleep(PAUSE_MS);
  }
}

async function work() {
  const own = duplicate();
  for (;;) {
    const last = written;
    const popped = await own.brpop(jobs, 1);
    if (popped) console.log(`ran ${popped[1]}`);
    else if (last) return;
  }
}

await checkReplies(`${name}:replies`);
console.log("ready");
text(process.stdin).then(() => (stopped = true));
const operations = Object.entries({ command, pipeline, transaction, script, watch: watch(duplicate()), rival: watch(duplicate()) });
const workers = operations.map(work);
await Promise.all(operations.map(write));
written = true;
await Promise.all(workers);
process.exit();
