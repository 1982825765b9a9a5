// The tabs below the header. The address names the open one, so it can be shared and reloaded.

import { byId } from "./dom.js";

/** @type {Record<string, (() => void) | undefined>} what to do when each tab is opened */
let tabs = {};

/** @param {typeof tabs} onOpen by the tabs' names; the first is the default */
export function initTabs(onOpen) {
  tabs = onOpen;
  addEventListener("hashchange", openTab);
}

export function openTab() {
  const names = Object.keys(tabs);
  const chosen = names.find((name) => location.hash === `#${name}`) ?? names[0];
  for (const name of names) {
    byId(`${name}-tab`).hidden = name !== chosen;
    byId("tabs").querySelector(`[href="#${name}"]`)?.setAttribute("aria-current", String(name === chosen));
  }
  tabs[chosen]?.();
}
