// The box that locates a key. The node names its shard once, and the rest follows the cluster.

/** @import {KeyLocation, Overview} from "../types.js" */
import { failureText, get } from "./api.js";
import { byId, definitions, el, error, fill, input, span, swatch } from "./dom.js";
import { selectShard } from "./map.js";
import { groupColour } from "./theme.js";

/** @type {Overview} The box is hidden until there is one. */
let shown;
/** @type {KeyLocation | undefined} */
let found;

export function initLocate() {
  byId("key").addEventListener("input", clear);
  byId("locate").addEventListener("submit", (event) => {
    event.preventDefault();
    if (input("key").value === "") fill("location", error("Enter the name of a key."));
    else locate(input("key").value);
  });
}

function clear() {
  if (found) selectShard(-1);
  found = undefined;
  fill("location");
}

/** @param {string} key */
async function locate(key) {
  try {
    /** @type {KeyLocation} */
    const at = await get(`v1/locate?${new URLSearchParams({ key })}`);
    if (key !== input("key").value) return;
    found = at;
    showLocation(shown);
    selectShard(at.shard);
  } catch (cause) {
    clear();
    fill("location", error(failureText(cause)));
  }
}

/** @param {Overview} overview */
export function showLocation(overview) {
  shown = overview;
  if (!found) return;
  const { status, shards } = overview;
  const { slot, shard } = found;
  const gid = shards.gid[shard];
  const atRest = status.standby ? "closed" : "serving";
  const state = status.migrations.some((m) => m.shard === shard) ? "moving" : atRest;
  const facts = definitions({
    Slot: String(slot),
    Shard: String(shard),
    Group: gid ? span(swatch(groupColour(gid)), String(gid)) : error("none"),
    Leader: status.groups.find((g) => g.gid === gid)?.leader || error("none"),
    State: gid && !shards.unserved.includes(shard) ? state : error("not served"),
  });
  fill("location", el("dl", {}, ...facts));
}
