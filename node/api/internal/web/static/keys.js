// Hot keys, and the box that locates a key.

/** @import {Advice, HotKey, KeyLocation, Overview} from "../types.js" */
import { Refusal, get } from "./api.js";
import { byId, dataOf, definitions, el, error, fill, input, note, span, swatch, table } from "./dom.js";
import { count, keyText } from "./format.js";
import { selectShard } from "./map.js";
import { groupColour } from "./theme.js";

export function initKeys() {
  byId("hotkeys").addEventListener("click", (event) => selectShard(dataOf(event, "shard")));
  byId("key").addEventListener("input", () => fill("location"));
  byId("locate").addEventListener("submit", (event) => {
    event.preventDefault();
    locate(input("key").value);
  });
}

/** @param {Overview} overview */
export function showHotKeys({ traffic: { keys, advice, unanswered } }) {
  fill(
    "hotkeys",
    keys.length > 0 ? table(["Key", ">Reads/s", ">Writes/s"], keys.map(row)) : el("p", { class: "empty" }, "No key stands out."),
    advice && suggestion(advice),
    unanswered.length > 0 && note(`The clients of ${unanswered.join(", ")} are not counted.`),
  );
}

/** @param {HotKey} hot */
function row(hot) {
  const text = keyText(hot);
  const name = el(
    "div",
    {},
    swatch(groupColour(hot.gid)),
    el("button", { class: "key", "data-shard": hot.shard, title: `${text}\nshard ${hot.shard}, group ${hot.gid}` }, text),
    hot.db > 0 && el("span", { class: "pill" }, `db ${hot.db}`),
    hot.spread && el("span", { class: "pill", title: "Followers may answer its reads." }, "spread"),
  );
  return [name, count(hot.reads_per_s), count(hot.writes_per_s)];
}

/** @param {Advice} advice */
function suggestion({ text, moves }) {
  const commands = moves.map((move) => el("code", {}, `shardkv group move ${move.shard} ${move.to}`));
  return el("div", { class: "advice" }, el("p", {}, text), ...commands);
}

/** @param {string} key */
async function locate(key) {
  try {
    /** @type {KeyLocation} */
    const at = await get(`v1/locate?${new URLSearchParams({ key })}`);
    if (key !== input("key").value) return;
    const facts = definitions({
      Slot: String(at.slot),
      Shard: String(at.shard),
      Group: at.gid ? span(swatch(groupColour(at.gid)), String(at.gid)) : error("none"),
      Leader: at.leader || error("none"),
      State: at.state || "–",
    });
    fill("location", el("dl", {}, ...facts));
    selectShard(at.shard);
  } catch (cause) {
    fill("location", error(cause instanceof Refusal ? cause.message : "The node is not answering."));
    selectShard(-1);
  }
}
