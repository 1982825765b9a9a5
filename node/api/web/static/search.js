// The search for keys by pattern.

/** @import {Found, KeyName} from "../types.js" */
import { get, queryValue } from "./api.js";
import { byId, dataOf, el, input } from "./dom.js";
import { count, keyText, plural } from "./format.js";
import { cancel, empty, load } from "./load.js";
import { showValue } from "./value.js";

/** A search that has found nothing goes on by itself for so many steps, of about a second each. */
const AUTOMATIC_STEPS = 10;

/** @type {{pattern: string, db: number, keys: KeyName[], searched: number, next?: string, listed?: string}} */
let search = { pattern: "*", db: 0, keys: [], searched: 0 };

export function initSearch() {
  byId("search").addEventListener("submit", (event) => {
    event.preventDefault();
    begin(input("pattern").value || "*", Number(input("db").value));
  });
  byId("found").addEventListener("click", (event) => {
    const key = search.keys[dataOf(event, "key")];
    if (key) showValue(key, search.db);
    else if (dataOf(event, "more") >= 0) step(AUTOMATIC_STEPS);
  });
}

/** @param {string} pattern @param {number} db */
async function begin(pattern, db) {
  search = { pattern, db, keys: [], searched: 0 };
  const begun = search;
  if (!/[*?[\\]/.test(pattern)) {
    cancel("found", el("p", { class: "note" }, "This is the name of one key. Add * to search."));
    showValue({ key: pattern }, db);
    return;
  }
  // A name such as a[1] looks like a pattern, and does not match itself.
  cancel("found", empty("Loading…"));
  const isName = await get(`v1/inspect?db=${db}&key=${queryValue(pattern)}`).then(Boolean, () => false);
  if (search !== begun) return;
  if (isName) {
    search.listed = pattern;
    search.keys.push({ key: pattern });
    showValue({ key: pattern }, db);
  }
  step(AUTOMATIC_STEPS);
}

/** @param {number} stepsLeft */
function step(stepsLeft) {
  const path = `v1/keys?db=${search.db}&pattern=${queryValue(search.pattern)}&cursor=${search.next ?? 0}`;
  load("found", path, (/** @type {Found} */ found) => {
    search.keys.push(...found.keys.filter(({ key, key_base64 }) => key_base64 || key !== search.listed));
    search.searched += found.searched;
    search.next = found.next;
    const goesOn = found.keys.length === 0 && found.next !== undefined && stepsLeft > 1;
    if (goesOn) queueMicrotask(() => step(stepsLeft - 1));
    const names = search.keys.map((key, i) => el("li", {}, el("button", { class: "key", "data-key": i }, keyText(key))));
    return [
      el(
        "p",
        { class: "summary" },
        `${plural(search.keys.length, "key")} found among ${found.next ? "the first" : "all"} ${count(search.searched)}`,
        found.next !== undefined && !goesOn && el("button", { "data-more": 0 }, "Search on"),
      ),
      el("ul", {}, ...names),
    ];
  });
}
