import { Worker } from "bullmq";

let sequence = 0;

const handlers = {
  record: (job) => console.log(`ran ${job.data}`),
  sequence: () => ++sequence,
  async echo(job) {
    await job.updateProgress(50);
    await job.log("halfway");
    return job.data;
  },
  flaky(job) {
    if (job.attemptsMade < 2) throw new Error("broken on purpose");
    return job.attemptsMade;
  },
  sum: async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b),
};

const connection = { url: process.env.REDIS_URL };
const options = JSON.parse(process.env.BULLMQ_OPTIONS ?? "{}");
const worker = new Worker("jobs", async (job) => handlers[job.name](job), { connection, ...options });
worker.on("error", (error) => console.log(`error ${error}`));
process.on("SIGTERM", () => worker.close());
await worker.waitUntilReady();
console.log("ready");
