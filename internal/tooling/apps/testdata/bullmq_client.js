// Usage: node bullmq_client.js produce|scenario
import assert from "node:assert/strict";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { FlowProducer, Queue, QueueEvents } from "bullmq";

const options = { connection: { url: process.env.REDIS_URL }, ...JSON.parse(process.env.BULLMQ_OPTIONS ?? "{}") };
const queue = new Queue("jobs", options);

async function produce() {
  console.log("ready");
  for await (const job of createInterface({ input: process.stdin })) {
    try {
      await queue.add("record", job);
      console.log(`queued ${job}`);
    } catch (error) {
      console.log(`error ${error}`);
      console.log(`failed ${job}`);
    }
  }
}

async function results(events) {
  const progress = once(events, "progress");
  const data = { text: "größe", list: [1, 2.5, null] };
  const job = await queue.add("echo", data);
  assert.deepEqual(await job.waitUntilFinished(events), data);
  assert.deepEqual((await progress)[0], { jobId: job.id, data: 50 });
  assert.deepEqual((await queue.getJobLogs(job.id)).logs, ["halfway"]);
}

async function delays(events) {
  const job = await queue.add("echo", 1, { delay: 500 });
  await job.waitUntilFinished(events);
  assert.ok((await queue.getJob(job.id)).processedOn >= job.timestamp + 500);

  const later = await queue.add("echo", 2, { delay: 3_600_000 });
  assert.equal(await later.getState(), "delayed");
  await later.promote();
  assert.equal(await later.waitUntilFinished(events), 2);
}

async function priorities(events) {
  const order = [3, 1, 4, 2];
  await queue.pause();
  const jobs = await queue.addBulk(order.map((priority) => ({ name: "sequence", opts: { priority } })));
  await queue.resume();
  assert.deepEqual(await Promise.all(jobs.map((job) => job.waitUntilFinished(events))), order);
}

async function retries(events) {
  const retried = await queue.add("flaky", {}, { attempts: 3, backoff: { type: "exponential", delay: 50 } });
  assert.equal(await retried.waitUntilFinished(events), 2);
  const failed = await queue.add("flaky", {}, { attempts: 2 });
  await assert.rejects(failed.waitUntilFinished(events), /broken on purpose/);
}

async function flow(events) {
  const producer = new FlowProducer(options);
  const children = [1, 2, 3].map((data) => ({ name: "echo", queueName: queue.name, data }));
  const { job } = await producer.add({ name: "sum", queueName: queue.name, children });
  assert.equal(await job.waitUntilFinished(events), 6);
  await producer.close();
}

async function cleanup() {
  assert.deepEqual(await queue.getJobCounts("completed", "failed", "active"), { completed: 12, failed: 1, active: 0 });
  assert.equal((await queue.clean(0, 5)).length, 5);
  await queue.obliterate();
  assert.deepEqual(await queue.getJobs(), []);
}

async function scenario() {
  // By default it would miss the events that precede its first read.
  const events = new QueueEvents(queue.name, { ...options, lastEventId: "0" });
  for (const step of [results, delays, priorities, retries, flow, cleanup]) {
    console.log(step.name);
    await step(events);
  }
  await events.close();
}

await queue.waitUntilReady();
await { produce, scenario }[process.argv[2]]();
await queue.close();
