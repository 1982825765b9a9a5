// Usage: node cluster_client.js ioredis|redis|redis4
// For each line of its input, a cluster client with default settings increments new keys, alone and in a transaction.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";

const name = process.argv[2];
const url = process.env.REDIS_URL;
const library = await import(name);
const cluster = name === "ioredis" ? new library.Cluster([url]) : library.createCluster({ rootNodes: [{ url }] });
cluster.on("error", (error) => console.error(String(error)));
await (name === "ioredis" ? cluster.ping() : cluster.connect());

async function count(key) {
  await cluster.multi().incr(key).incr(key).exec();
  assert.equal(await cluster.incr(key), 3);
}

console.log("ready");
for await (const job of createInterface({ input: process.stdin })) {
  await Promise.all([1, 2, 3].map((i) => count(`${process.pid}:${job}:${i}`))).then(
    () => console.log(`queued ${job}\nran ${job}`),
    (error) => console.log(`error ${error}\nfailed ${job}`),
  );
}
