// Requests to the page's own node. Credentials last as long as the browser tab.

const TIMEOUT_MS = 5000;
const STORAGE_KEY = "authorization";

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

/** @param {string} path relative, so that a proxy may add a prefix */
export async function get(path) {
  const authorization = sessionStorage.getItem(STORAGE_KEY);
  const response = await fetch(path, {
    headers: authorization ? { authorization } : {},
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  if (response.ok) return response.json();
  const body = await response.json().catch(() => ({}));
  throw new Refusal(response.status, body.error ?? `HTTP status ${response.status}`);
}
