// The tabs for events, slow commands and clients.

/** @import {Clients, ClusterEvent, List, SlowCommand} from "../types.js" */
/** @import {Child} from "./dom.js" */
import { byId, el, input, span, table } from "./dom.js";
import { count, duration, escaped, plural, size, timeText } from "./format.js";
import { empty, load } from "./load.js";

export function initActivity() {
  byId("since").addEventListener("change", showEvents);
  byId("refresh-events").addEventListener("click", showEvents);
  byId("refresh-slowlog").addEventListener("click", showSlowlog);
  byId("sort").addEventListener("change", showClients);
  byId("refresh-clients").addEventListener("click", showClients);
}

/**
 * @template T
 * @param {List<T>} list @param {string} none @param {string[]} titles @param {(item: T) => Child[]} row
 */
function listing({ items, unanswered, own_only }, none, titles, row) {
  return [
    items.length > 0 ? table(titles, items.map(row)) : empty(none),
    unanswered && el("p", { class: "note" }, `Nothing is listed of ${unanswered.join(", ")}: no answer.`),
    own_only && el("p", { class: "note" }, "What other users did is left out: that takes an admin who may read all keys."),
  ];
}

export function showEvents() {
  load("event-list", `v1/events?since=${input("since").value}`, (/** @type {List<ClusterEvent>} */ list) =>
    listing({ ...list, items: list.items.toReversed() }, "No events in this time.", ["Time", "Kind", "Node", "Event"], (event) => [
      timeText(event.time),
      el("span", { class: `pill ${["disk", "flush", "rebuild"].includes(event.kind) ? "warn" : ""}` }, event.kind),
      escaped(event.node),
      el("div", { class: "wrap" }, escaped(event.text)),
    ]),
  );
}

/** @param {string} address @param {string} name */
const clientCell = (address, name) => span(address, name !== "" && el("div", { class: "note" }, escaped(name)));

export function showSlowlog() {
  load("slow-list", "v1/slowlog", (/** @type {List<SlowCommand>} */ list) =>
    listing(list, "No slow commands.", [">Took", "Command", "Time", "Client", "User", "Node"], (slow) => [
      duration(slow.duration_us / 1e6),
      el("div", { class: "wrap value" }, escaped(slow.command)),
      timeText(slow.time),
      clientCell(slow.client, slow.name),
      escaped(slow.user),
      escaped(slow.node),
    ]),
  );
}

export function showClients() {
  const titles = ["Client", ">Commands/s", ">Bytes/s", ">Commands", ">Memory", "Last", "User", "Node"];
  load("client-list", `v1/clients?sort=${input("sort").value}`, (/** @type {Clients} */ list) => [
    list.sources.length > 0 &&
      table(
        ["Host", "User", ">Connections", ">Commands/s", ">Bytes/s"],
        list.sources.map((s) => [s.host, escaped(s.user), count(s.connections), count(s.commands_per_s), size(s.bytes_per_s)]),
      ),
    list.items.length > 0 && el("p", { class: "summary" }, `${count(list.items.length)} of ${plural(list.connections, "connection")}`),
    ...listing(list, "No clients.", titles, (client) => [
      clientCell(client.addr, client.name),
      count(client.commands_per_s),
      size(client.bytes_per_s),
      count(client.commands),
      size(client.memory_bytes),
      client.last_command,
      escaped(client.user),
      escaped(client.node),
    ]),
  ]);
}
