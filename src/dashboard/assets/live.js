// The dashboard's main script. It fetches the open page again every few seconds and updates it in place, searches while
// the user types, and adds keyboard shortcuts. The pages also work without it.

import { updateLog } from "./logs.js";
import { patch } from "./patch.js";
import { authorization, takeToken } from "./token.js";

const INTERVAL_MS = 2000;
const TYPING_MS = 150;
const TIMEOUT_MS = 15000;
/** The pause is at least this many times as long as the last request, which bounds the CPU use of an open tab. */
const IDLE_FACTOR = 5;

let timer = 0;
let request = new AbortController();
let isPaused = false;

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
  const started = performance.now();
  const page = await load(signal);
  if (signal.aborted) return;
  if (page) {
    document.title = page.title;
    patch(document.body, page.body);
    updateLog();
  } else {
    element("stopped").hidden = false;
    showStatus("Stopped", "bad");
  }
  if (isPaused) showStatus("Not updating", "idle");
  else if (!document.hidden) schedule(Math.max(INTERVAL_MS, page ? IDLE_FACTOR * (performance.now() - started) : 0));
}

/**
 * @param {AbortSignal} signal
 * @returns {Promise<Document | undefined>} The current page, unless the dashboard does not respond.
 */
async function load(signal) {
  try {
    const response = await fetch(location.href, {
      headers: authorization(),
      signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
    });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    return page.getElementById("stopped") ? page : undefined;
  } catch {
    return undefined;
  }
}

/**
 * @param {string} label
 * @param {string} tone
 */
function showStatus(label, tone) {
  element("status").textContent = label;
  element("status").className = `state ${tone}`;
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
  schedule(TYPING_MS);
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
    showStatus("Not updating", "idle");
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
window.addEventListener("hashchange", () => {
  if (takeToken()) schedule(0);
});
takeToken();
// A navigation cannot send the Authorization header, so a page that shows a run is fetched again at once.
schedule(document.getElementById("run") ? 0 : INTERVAL_MS);
