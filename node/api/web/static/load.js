// Fills an element with the answer to a request.

/** @import {Child} from "./dom.js" */
import { SLOW_TIMEOUT_MS, failureText, get } from "./api.js";
import { byId, el, error, fill } from "./dom.js";

/** @type {Map<string, symbol>} the newest request for each element */
const newest = new Map();

/**
 * An answer is dropped if a later request for the same element has begun.
 * @template T
 * @param {string} id @param {string} path @param {(answer: T) => Child[]} render
 */
export async function load(id, path, render) {
  const request = Symbol();
  newest.set(id, request);
  byId(id).ariaBusy = "true";
  if (!byId(id).hasChildNodes()) fill(id, empty("Loading…"));
  const content = await get(path, SLOW_TIMEOUT_MS).then(
    (answer) => () => render(answer),
    (cause) => () => [error(failureText(cause))],
  );
  if (newest.get(id) !== request) return;
  byId(id).ariaBusy = "false";
  fill(id, ...content());
}

/** Fills an element at once, and drops the answer that it waits for. @param {string} id @param {Child[]} children */
export function cancel(id, ...children) {
  newest.delete(id);
  byId(id).ariaBusy = "false";
  fill(id, ...children);
}

/** @param {string} text */
export const empty = (text) => el("p", { class: "empty" }, text);
