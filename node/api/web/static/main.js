// Polls the node, and shows the cluster, the sign-in form, or that the node is gone.

/** @import {Overview} from "../types.js" */
import { initActivity, showClients, showEvents, showSlowlog } from "./activity.js";
import { Refusal, failureText, forgetCredentials, get, hasCredentials, setCredentials, stopRequests } from "./api.js";
import { showCaches } from "./caches.js";
import { initCharts, showCharts } from "./charts.js";
import { byId, el, fill, input } from "./dom.js";
import { showFeeds } from "./feeds.js";
import { showGroups, showHosts } from "./hosts.js";
import { initKeys, showHotKeys } from "./keys.js";
import { initLocate, showLocation } from "./locate.js";
import { drawMap, initMap, showMap } from "./map.js";
import { showMoves } from "./moves.js";
import { showPlan } from "./plan.js";
import { initSearch } from "./search.js";
import { initSpace, showSpace } from "./space.js";
import { setHealth, showSummary } from "./summary.js";
import { initTabs, openTab } from "./tabs.js";
import { initTheme } from "./theme.js";
import { initValue } from "./value.js";

/** @type {{overview: Overview, at: Date} | undefined} */
let last;

/** @param {EventTarget} target @param {string} type */
const next = (target, type) => new Promise((resolve) => target.addEventListener(type, resolve, { once: true }));

/** @param {Overview} overview */
function show(overview) {
  if (last && last.overview.node.version !== overview.node.version) location.reload();
  last = { overview, at: new Date() };
  byId("offline").hidden = byId("sign-in").hidden = true;
  byId("sign-out").hidden = !hasCredentials();
  if (byId("main").hidden) {
    byId("main").hidden = false;
    openTab();
  }
  byId("main").classList.remove("stale");
  for (const section of [showSummary, showPlan, showMap, showMoves, showCharts, showHotKeys, showLocation, showCaches, showFeeds, showGroups, showHosts]) {
    section(overview);
  }
}

/** @param {unknown} cause */
function showOffline(cause) {
  const name = last?.overview.node.node ?? "This node";
  const others = last?.overview.status.members.filter((m) => m.alive && m.http && m.node !== name) ?? [];
  const links = others.slice(0, 5).map((m) => el("a", { href: `//${m.http}/` }, m.node));
  fill(
    "offline",
    el("h2", {}, cause instanceof Refusal ? `${name} answers: ${failureText(cause)}` : `${name} is not answering`),
    el("p", {}, last && `What you see is from ${last.at.toLocaleTimeString()}. `, "The page keeps trying."),
    links.length > 0 && el("p", {}, "Open another node:", ...links),
  );
  byId("offline").hidden = false;
  byId("sign-in").hidden = true;
  byId("main").classList.add("stale");
  setHealth("No answer", "bad");
}

/** Only a reload forgets all that the user could read. It waits for the node, so the page is emptied first. */
function signOut() {
  forgetCredentials();
  stopRequests();
  byId("main").hidden = byId("offline").hidden = byId("sign-out").hidden = true;
  for (const part of document.querySelectorAll("main [aria-busy], #hotkeys, #feeds, #source")) part.replaceChildren();
  setHealth("Signed out", "");
  location.reload();
}

async function signIn() {
  fill("sign-in-error", hasCredentials() && "Wrong user or password.");
  forgetCredentials();
  byId("main").hidden = byId("offline").hidden = byId("sign-out").hidden = true;
  byId("sign-in").hidden = false;
  setHealth("Signed out", "");
  input("password").focus();
  await next(byId("sign-in"), "submit");
  setCredentials(input("user").value || "default", input("password").value);
  input("password").value = "";
}

/** Each request reaches every node, so a hidden tab sends none and a slow cluster gets fewer. */
async function poll() {
  for (;;) {
    const start = performance.now();
    try {
      const overview = await get("v1/overview");
      queueMicrotask(() => show(overview)); // An error in there is not the node's.
    } catch (cause) {
      if (cause instanceof Refusal && cause.status === 401) {
        if (last) return signOut();
        await signIn();
        continue;
      }
      showOffline(cause);
    }
    const pause = Math.min(Math.max(1000, 4 * (performance.now() - start)), 3000);
    await new Promise((resolve) => setTimeout(resolve, pause));
    while (document.hidden) await next(document, "visibilitychange");
  }
}

byId("sign-in").addEventListener("submit", (event) => event.preventDefault());
byId("sign-out").addEventListener("click", signOut);
initTheme(drawMap);
initMap();
initKeys();
initLocate();
initCharts();
initActivity();
initSpace();
initSearch();
initValue();
initTabs({ cluster: drawMap, events: showEvents, space: showSpace, keys: undefined, slowlog: showSlowlog, clients: showClients });
poll();
