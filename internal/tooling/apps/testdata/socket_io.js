// Two socket.io servers reach each other's clients through the Redis adapter.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { createAdapter, createShardedAdapter } from "@socket.io/redis-adapter";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { Server } from "socket.io";
import { io } from "socket.io-client";

const nodeRedis = (url) => createClient({ url }).connect();
const ioRedis = (url) => new Redis(url);

// Starts a server with one client, which is in a room.
async function start(url, connect, adapter, room) {
  const [publisher, subscriber] = [await connect(url), await connect(url)];
  const http = createServer().listen(0, "127.0.0.1");
  await once(http, "listening");
  const server = new Server(http, { adapter: adapter(publisher, subscriber) });
  server.on("connection", (socket) => socket.join(room));
  const client = io(`http://127.0.0.1:${http.address().port}`);
  client.on("room", (acknowledge) => acknowledge(room));
  await once(client, "connect");
  await subscriber.ping(); // Its subscriptions are answered first.

  async function close() {
    client.close();
    await server.close();
    await subscriber.ping();
    await Promise.all([publisher.quit(), subscriber.quit()]);
  }
  return { server, client, close };
}

async function scenario(connect, adapter) {
  console.log(connect.name, adapter.name);
  const first = await start(process.env.REDIS_URL, connect, adapter, "first");
  const second = await start(process.argv[2], connect, adapter, "second");

  const sent = Array.from({ length: 100 }, (_, i) => i);
  const received = [];
  second.client.on("number", (n) => received.push(n));
  first.server.to("first").emit("number", -1);
  for (const n of sent) first.server.to("second").emit("number", n);
  first.server.emit("end");
  await once(second.client, "end");
  assert.deepEqual(received, sent);

  // These count the servers with PUBSUB and wait for a response from each.
  assert.equal((await first.server.fetchSockets()).length, 2);
  assert.deepEqual((await second.server.timeout(60_000).emitWithAck("room")).sort(), ["first", "second"]);

  await first.close();
  await second.close();
}

await scenario(nodeRedis, createAdapter);
await scenario(ioRedis, createAdapter);
await scenario(nodeRedis, createShardedAdapter);
process.exit(); // The adapter never cancels the timers of acknowledgements.
