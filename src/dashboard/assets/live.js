// The dashboard's main script. It fetches the open page again every few seconds and updates it in place, searches while
// the user types, and adds keyboard shortcuts. The pages also work without it.

import { targetsOfCell } from "./grid.js";
import { isLogHeldBack, updateLog } from "./logs.js";
import { patch } from "./patch.js";

const INTERVAL_MS = 2000;
const TYPING_MS = 150;
const TIMEOUT_MS = 15000;
/** The pause is this many times as long as the faster of the last two requests, which bounds the CPU use of a tab. */
const IDLE_FACTOR = 5;
/** The status says "Connected" only while what is shown is no older than this. */
const CURRENT_MS = 10000;

let timer = 0;
let request = new AbortController();
let isPaused = false;
/** Whether the last update has left selected text as it was. */
let isTextHeldBack = false;
/** When the page that is shown was requested. Unlike `performance.now()`, this clock goes on while the device sleeps. */
let requestedAt = performance.timeOrigin;
let lastRequestMs = 0;
/** The status of the last update. */
let reported = statusOf(document);

/**
 * @param {string} id The id of an element that every page has.
 * @returns {HTMLElement}
 */
function element(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/** Drops the planned update and the one in flight, so that an old response never replaces a newer one. */
function cancel() {
  clearTimeout(timer);
  request.abort();
  request = new AbortController();
}

/** @param {number} delayMs */
function schedule(delayMs) {
  cancel();
  timer = window.setTimeout(update, delayMs);
}

/** @returns {Promise<void>} */
async function update() {
  const { signal } = request;
  const started = Date.now();
  const page = await load(signal);
  if (signal.aborted) return;
  if (page) {
    requestedAt = started;
    document.title = page.title;
    reported = statusOf(page);
    isTextHeldBack = patch(document.body, page.body);
    updateLog().then(showStatus);
  } else {
    element("stopped").hidden = false;
    reported = { label: "Stopped", className: "state bad" };
  }
  showStatus();
  const requestMs = page ? Date.now() - started : 0;
  const pauseMs = IDLE_FACTOR * Math.min(requestMs, lastRequestMs);
  lastRequestMs = requestMs;
  if (isPaused || document.hidden) return;
  schedule(Math.max(INTERVAL_MS, pauseMs));
}

/**
 * @param {AbortSignal} signal
 * @returns {Promise<Document | undefined>} The current page, unless the dashboard does not respond.
 */
async function load(signal) {
  try {
    const response = await fetch(location.href, {
      signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
    });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    return page.getElementById("stopped") ? page : undefined;
  } catch {
    return undefined;
  }
}

/**
 * @param {Document} page
 * @returns {{ label: string, className: string }}
 */
function statusOf(page) {
  const status = /** @type {HTMLElement} */ (page.getElementById("status"));
  return { label: status.textContent ?? "", className: status.className };
}

/** Shows the reported status, but never "Connected" while anything on the page is old or held back. */
function showStatus() {
  let { label, className } = reported;
  const ageMs = Date.now() - requestedAt;
  if (label === "Connected" && ageMs > CURRENT_MS) {
    label = `Updated ${Math.floor(ageMs / 1000)} s ago`;
    className = className.replace("good", "warn");
  }
  if (isPaused) {
    label = "Not updating";
    className = "state idle";
  } else if (isTextHeldBack || isLogHeldBack()) {
    label = label === "Connected" ? "Not updating selected text" : `${label}, not updating selected text`;
    className = className.replace("good", "warn");
  }
  const status = element("status");
  if (status.textContent !== label) status.textContent = label;
  status.className = className;
}

/** @param {Event} event */
function onFilter(event) {
  const form = event.target instanceof Element && event.target.closest("form");
  if (!form) return;
  event.preventDefault();
  const url = new URL(form.action);
  for (const [name, value] of new FormData(form)) {
    if (value) url.searchParams.set(name, String(value));
  }
  history.replaceState(null, "", url);
  passOnToLinks(form);
  schedule(TYPING_MS);
}

/**
 * Gives the links that change another filter the values of `form`, which they would otherwise get with the next update.
 * @param {HTMLFormElement} form
 */
function passOnToLinks(form) {
  for (const link of document.querySelectorAll("a[data-filter]")) {
    const url = new URL(/** @type {HTMLAnchorElement} */ (link).href);
    for (const field of form.querySelectorAll("input[type=search], select")) {
      const { name, value } = /** @type {HTMLInputElement | HTMLSelectElement} */ (field);
      if (value) url.searchParams.set(name, value);
      else url.searchParams.delete(name);
    }
    link.setAttribute("href", url.href);
  }
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
  const search = document.getElementById("search");
  const rows = [...document.querySelectorAll("[data-row]")];
  const focused = document.activeElement ?? document.body;
  const index = rows.indexOf(focused);
  /** @type {Record<string, Element | null | undefined>} */
  let targets = { "/": search, j: rows[index + 1], k: rows[index - 1] };
  if (focused === search) targets = { ArrowDown: rows[0] };
  else if (focused.hasAttribute("data-cell")) targets = { ...targets, ...targetsOfCell(focused) };
  else if (focused instanceof HTMLSelectElement) return;
  const target = targets[event.key];
  if (target instanceof HTMLElement) {
    event.preventDefault();
    target.focus();
  }
}

/** @returns {void} */
function onPause() {
  isPaused = !isPaused;
  element("pause").textContent = isPaused ? "Resume updates" : "Pause updates";
  if (isPaused) {
    cancel();
    showStatus();
  } else {
    schedule(0);
  }
}

document.addEventListener("input", onFilter);
document.addEventListener("submit", onFilter);
document.addEventListener("keydown", onKey);
document.addEventListener("visibilitychange", () => {
  if (!document.hidden && !isPaused) schedule(0);
});
element("pause").addEventListener("click", onPause);
element("pause").hidden = false;
schedule(INTERVAL_MS);
setInterval(showStatus, 1000);
updateLog();
