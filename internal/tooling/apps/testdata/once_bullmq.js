// Usage: node once_bullmq.js NAME. Adds and runs BullMQ jobs through deploy/clients/once.mjs until its input ends.
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { connect, reportEvent } from "./once_connect.js";

const PAUSE_MS = 20;
const name = process.argv[2];
const connection = connect({ maxRetriesPerRequest: null });
const queue = new Queue(name, { connection }).on("error", reportEvent);
const worker = new Worker(name, async (job) => console.log(`ran ${job.data}`), { connection, concurrency: 8 });
worker.on("error", reportEvent);
worker.on("stalled", (id) => console.log(`error job ${id} has stalled`));
await worker.waitUntilReady();
console.log("ready");

let stopped = false;
text(process.stdin).then(() => (stopped = true));
let added = 0;
while (!stopped) {
  // addBulk sends a pipeline.
  const batch = Array.from({ length: added % 2 === 0 ? 1 : 3 }, () => ({ name: "record", data: `${name}:${++added}` }));
  await (batch.length === 1 ? queue.add("record", batch[0].data) : queue.addBulk(batch));
  for (const job of batch) console.log(`queued ${job.data}`);
  await sleep(PAUSE_MS);
}
while ((await queue.getJobCountByTypes("waiting", "active")) > 0) await sleep(100);
assert.equal(await queue.getCompletedCount(), added);
process.exit();
