// Requests to the page's own node. Credentials last as long as the browser tab.

const TIMEOUT_MS = 5000;
/** A little more than the node allows itself to sample or to search. */
export const SLOW_TIMEOUT_MS = 35_000;
const STORAGE_KEY = "authorization";

/** How the page words what the node says for the command line. @type {[RegExp, string][]} */
const WORDINGS = [
  [/^(NOPERM|READONLY|TRYAGAIN|CLUSTERDOWN|TIMEOUT) /, ""],
  [/use another user \(the CLI .*\)$/, "sign in as another user"],
  [/want \w+=…, of/, "enter one of"],
  [/see `shardkv status`/, "see the problems on this page"],
];

let stopped = false;

/** An error that the node answered with. */
export class Refusal extends Error {
  /** @param {number} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

export const hasCredentials = () => sessionStorage.getItem(STORAGE_KEY) !== null;
export const forgetCredentials = () => sessionStorage.removeItem(STORAGE_KEY);

/** @param {string} user @param {string} password */
export function setCredentials(user, password) {
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  sessionStorage.setItem(STORAGE_KEY, `Basic ${btoa(String.fromCharCode(...bytes))}`);
}

/** From now on no request settles, so that a late answer cannot fill the page again. */
export function stopRequests() {
  stopped = true;
}

/** @param {string} path relative, so that a proxy may add a prefix */
export async function get(path, timeout = TIMEOUT_MS) {
  try {
    return await request(path, timeout);
  } finally {
    if (stopped) await new Promise(() => {});
  }
}

/** @param {string} path @param {number} timeout */
async function request(path, timeout) {
  const authorization = sessionStorage.getItem(STORAGE_KEY);
  const response = await fetch(path, {
    headers: authorization ? { authorization } : {},
    signal: AbortSignal.timeout(timeout),
  });
  if (response.ok) return response.json();
  const body = await response.json().catch(() => ({}));
  throw new Refusal(response.status, body.error ?? `HTTP status ${response.status}`);
}

/** @param {unknown} cause */
export function failureText(cause) {
  if (!(cause instanceof Refusal)) return "The node is not answering.";
  const text = WORDINGS.reduce((text, [pattern, words]) => text.replace(pattern, words), cause.message);
  return text.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, ".");
}

/** Encodes a text for a query, or the bytes that its base64 stands for. @param {string} text @param {string} [base64] */
export function queryValue(text, base64) {
  if (!base64) return encodeURIComponent(text.toWellFormed());
  return [...atob(base64)].map((byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`).join("");
}
