// Numbers and keys as text.

/** @import {Group, KeyName, Rates, Status} from "../types.js" */

const MAX_KEY_LENGTH = 300;

export const count = new Intl.NumberFormat("en").format;
export const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 }).format;
const twoDigits = new Intl.NumberFormat("en", { maximumSignificantDigits: 2 }).format;

/** @param {number} n @param {string} noun */
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

/** @param {Rates | undefined} rates */
export const load = (rates) => (rates ? rates.reads_per_s + rates.writes_per_s : 0);

/** @param {number} bytes */
export function size(bytes) {
  const unit = Math.floor(Math.log2(Math.max(bytes, 1)) / 10);
  return unit === 0 ? `${bytes} B` : `${(bytes / 1024 ** unit).toFixed(1)} ${"KMGTPE"[unit - 1]}iB`;
}

/** Leaders count in the background and sample busy shards, so their figures are estimates. @param {number} n */
export const roughCount = (n) => (n === 0 ? "0" : `~${compact(n)}`);

/** @param {number} bytes */
export const roughSize = (bytes) => (bytes === 0 ? size(0) : `~${size(bytes)}`);

/** Says whether a group has no figures to show. One that is being counted again has a guess. @param {Group} group */
export const isUncounted = (group) => Boolean(group.size_unknown) && (group.leader === "" || group.keys === 0);

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 1) return `${twoDigits(seconds * 1000)} ms`;
  if (seconds >= 2 * 86400) return `${twoDigits(seconds / 86400)} days`;
  if (seconds >= 3600) return `${twoDigits(seconds / 3600)} h`;
  return seconds < 60 ? `${twoDigits(seconds)} s` : `${twoDigits(seconds / 60)} min`;
}

/** Gives the bytes and the time that the whole plan has left, or "". @param {Status} status */
export function workLeft({ plan_bytes_left: bytes, plan_seconds_left: seconds }) {
  if (bytes === 0) return "";
  return `${size(bytes)} left to copy${seconds ? `, about ${duration(seconds)}` : ""}`;
}

/**
 * Escapes what is invisible, reorders text, or is not UTF-8.
 * @param {string} text @param {string} [base64] the bytes, if they are not UTF-8
 */
export function escaped(text, base64) {
  const unprintable = base64 ? /[^ -~]/g : /[\p{C}\p{Zl}\p{Zp}]/gu;
  return (base64 ? atob(base64) : text).replace(unprintable, (char) => {
    const hex = Number(char.codePointAt(0)).toString(16);
    return hex.length > 2 ? `\\u{${hex}}` : `\\x${hex.padStart(2, "0")}`;
  });
}

/** @param {KeyName} name */
export function keyText({ key, key_base64 }, limit = MAX_KEY_LENGTH) {
  const text = escaped(key, key_base64);
  if (text.length > limit) return `${text.slice(0, limit)}…`;
  return text === "" || text !== text.trim() ? `"${text}"` : text;
}

/** Leaves out the date of a time today. @param {string} time */
export function timeText(time) {
  const date = new Date(time);
  return date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString() : date.toLocaleString();
}
