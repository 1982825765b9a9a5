// Shows one key's value, page by page.

/** @import {Key, KeyElement, KeyName} from "../types.js" */
import { queryValue } from "./api.js";
import { byId, dataOf, definitions, el, note, table } from "./dom.js";
import { count, duration, escaped, keyText, size } from "./format.js";
import { load } from "./load.js";

/** @type {Record<string, string[]>} */
const TITLES = {
  string: [">Offset", "Value"],
  list: [">Index", "Value"],
  hash: ["Field", "Value"],
  set: ["Member"],
  zset: ["Member", "Score"],
  stream: ["ID", "Fields"],
};

/** @type {{path: string, cursors: string[]}} The cursors are those of the pages up to the shown one. */
let shown = { path: "", cursors: [] };
/** @type {string | undefined} */
let next;

export function initValue() {
  byId("value").addEventListener("click", (event) => {
    if (byId("value").ariaBusy === "true") return;
    if (dataOf(event, "next") >= 0 && next) shown.cursors.push(next);
    else if (dataOf(event, "previous") >= 0) shown.cursors.pop();
    else return;
    loadPage();
  });
}

/** @param {KeyName} name @param {number} db */
export async function showValue({ key, key_base64 }, db) {
  shown = { path: `v1/inspect?db=${db}&key=${queryValue(key, key_base64)}`, cursors: [""] };
  await loadPage();
  byId("value").scrollIntoView({ block: "nearest" }); // On a phone it lies below the list.
}

const loadPage = () => load("value", `${shown.path}&cursor=${queryValue(shown.cursors.at(-1) ?? "")}`, render);

/** @param {Key} key */
function render(key) {
  next = key.next;
  const facts = definitions({
    Type: key.type,
    Length: count(key.length),
    Bytes: size(key.bytes),
    Expires: key.ttl_ms < 0 ? "never" : `in ${duration(key.ttl_ms / 1000)}`,
    Database: String(key.db),
    Shard: String(key.shard),
    Group: String(key.gid),
    Leader: key.leader || "none",
    Read: new Date().toLocaleString(),
  });
  const page = shown.cursors.length;
  const rows = key.elements.map((e) => [
    el("div", { class: "value name" }, escaped(e.name, e.name_base64), key.type === "set" && omitted(e)),
    el("div", { class: "wrap value" }, ...(e.fields ? e.fields.map(field) : [escaped(e.value, e.value_base64)]), omitted(e)),
  ]);
  return [
    el("h3", { class: "value" }, keyText(key, Infinity)),
    el("dl", {}, ...facts),
    (page > 1 || next !== undefined) &&
      el(
        "p",
        { class: "summary" },
        `Page ${page}`,
        el("button", page > 1 ? { "data-previous": 0 } : { disabled: "" }, "Previous"),
        el("button", next ? { "data-next": 0 } : { disabled: "" }, "Next"),
      ),
    table(TITLES[key.type], rows),
  ];
}

/** @param {KeyElement} f */
const field = (f) => el("div", {}, note(`${escaped(f.name, f.name_base64)} `), escaped(f.value, f.value_base64), omitted(f));

/** @param {KeyElement} element */
const omitted = ({ omitted_bytes }) => omitted_bytes !== undefined && note(`… ${size(omitted_bytes)} more`);
