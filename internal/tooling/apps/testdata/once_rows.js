// Carries out the orders of once_table_test.go through deploy/clients/once.mjs, many at a time.
import { createInterface } from "node:readline";
import Redis from "ioredis";
import { once } from "./once.mjs";

/** @typedef {{ number: number, addr: string, options: string, way: string, watched: string, commands: string[][] }} Order */

/** It is below the proxy's stallTime. */
const TIMEOUT_MS = 700;

/** @type {Record<string, import("ioredis").RedisOptions>} */
const OPTIONS = {
  default: {},
  "no offline queue": { enableOfflineQueue: false },
  "no retries": { maxRetriesPerRequest: 0 },
  "endless retry": { maxRetriesPerRequest: null, retryStrategy: () => 10 },
  "no resending": { autoResendUnfulfilledCommands: false },
  reconnectOnError: { reconnectOnError: (error) => /^(READONLY|TRYAGAIN|TIMEOUT) /.test(error.message) && 2 },
  socketTimeout: { socketTimeout: TIMEOUT_MS },
  "long commandTimeout": { commandTimeout: 60_000 },
  "auto-pipelining": { enableAutoPipelining: true },
  lazy: { lazyConnect: true, enableReadyCheck: false },
  RESP2: { protocol: 2 },
  "wrong password": { username: "nobody", password: "wrong" },
  "database 1": { db: 1 },
  "on connect": {},
  commandTimeout: { commandTimeout: TIMEOUT_MS },
  blockingTimeout: { blockingTimeout: TIMEOUT_MS, lazyConnect: true },
};

/** @type {(target: any, command: string[]) => any} */
const call = (target, [name, ...args]) => target.call(name.toLowerCase(), ...args);

/** @type {(pipeline: any, commands: string[][]) => Promise<unknown[] | undefined>} */
async function exec(pipeline, commands) {
  for (const command of commands) call(pipeline, command);
  const results = await pipeline.exec();
  return results?.map(([error, reply]) => error ?? reply);
}

/** @type {Record<string, (redis: Redis, order: Order) => Promise<unknown[] | undefined>>} */
const ways = {
  each: (redis, { commands }) => Array.fromAsync(commands, (command) => call(redis, command)),
  together: (redis, { commands }) => Promise.all(commands.map((command) => call(redis, command))),
  async "last apart"(redis, { commands }) {
    const replies = await Promise.all(commands.slice(0, -1).map((command) => call(redis, command)));
    return [...replies, await call(redis, commands[commands.length - 1])];
  },
  pipeline: (redis, { commands }) => exec(redis.pipeline(), commands),
  transaction: (redis, { commands }) => exec(redis.multi(), commands),
  async watch(redis, { commands, watched }) {
    for (;;) {
      await redis.watch(watched);
      const seen = Number(await redis.get(watched));
      const replies = await exec(redis.multi(), [...commands, ["SET", watched, String(seen + 1)]]);
      if (replies) return [replies.at(-2)];
    }
  },
};

/** @param {Order} order */
async function send(order) {
  const redis = once(new Redis(`redis://${order.addr}`, OPTIONS[order.options]), Number(process.env.LIMIT_MS));
  redis.on("error", () => {}); // The commands get the errors that matter.
  try {
    if (order.options === "on connect") await new Promise((resolve) => redis.once("connect", resolve));
    return await ways[order.way](redis, order);
  } finally {
    redis.disconnect();
  }
}

/** @param {Order} order */
async function answer(order) {
  const replies = await send(order).catch((error) => [error]);
  console.log(String(order.number), replies?.map((reply) => (reply instanceof Error ? `error: ${reply.message}` : reply)).join("; "));
}

for await (const line of createInterface(process.stdin)) answer(JSON.parse(line));
