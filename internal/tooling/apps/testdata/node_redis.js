// node-redis's pipelines, transactions, iterators and subscriptions, in RESP2 and RESP3.
import assert from "node:assert/strict";
import { createClient, WatchError } from "redis";

async function pipelines(client, other) {
  const keys = Array.from({ length: 20 }, (_, i) => `node-redis:item:${i}`);
  await Promise.all(keys.map((key) => client.hSet(key, { name: key })));
  assert.deepEqual({ ...(await other.hGetAll(keys[7])) }, { name: keys[7] });
  const found = new Set();
  for await (const page of other.scanIterator({ MATCH: "node-redis:item:*" })) {
    page.forEach((key) => found.add(key));
  }
  assert.deepEqual(found, new Set(keys));
  assert.equal(await other.del(keys), keys.length);
}

async function transactions(client, other) {
  const transfer = () => client.multi().decr("node-redis:source").incr("node-redis:target").exec();
  await client.watch("node-redis:source");
  await other.mSet({ "node-redis:source": "5", "node-redis:target": "0" });
  await assert.rejects(transfer, WatchError);
  assert.deepEqual(await transfer(), [4, 1]);
}

async function subscriptions(client, other) {
  let listener;
  const heard = new Promise((resolve) => (listener = resolve));
  await other.pSubscribe("node-redis.*", listener);
  await client.publish("node-redis.news", "hello");
  assert.equal(await heard, "hello");
  await other.pUnsubscribe();
}

for (const RESP of [2, 3]) {
  const clients = await Promise.all([process.env.REDIS_URL, process.argv[2]].map((url) => createClient({ url, RESP }).connect()));
  for (const scenario of [pipelines, transactions, subscriptions]) {
    await scenario(...clients);
  }
  await Promise.all(clients.map((client) => client.close()));
}
