// Loads the container log that is selected on a CronJob's page. The log of a container that has ended is loaded once,
// and that of a running container with every update of the page.

/** The status of a response while the API server is down. The page has a notice for that. */
const OUTAGE = 503;

/** The id of the option that the user has chosen. While it is empty, the page's default applies. */
let chosen = "";
/** @type {{ view: Element, url: string, isFinal: boolean, isHeldBack: boolean } | undefined} */
let shown;
/** @type {AbortController | undefined} */
let request;

/** @returns {boolean} Whether the log has changed, but is left as it was because text in it is selected. */
export function isLogHeldBack() {
  return Boolean(shown?.isHeldBack && shown.view.isConnected);
}

/** @returns {Promise<void>} */
export async function updateLog() {
  const select = document.getElementById("log-source");
  const view = document.getElementById("log");
  if (!(select instanceof HTMLSelectElement) || !view) return;
  const options = [...select.options];
  const option = options.find((it) => it.id === chosen) ?? options.find((it) => it.defaultSelected) ?? options[0];
  option.selected = true;
  const isSame = shown?.view === view && shown.url === option.value;
  if (isSame && (shown?.isFinal || request)) return;
  if (!isSame) show(view, "", "Loading…");
  request?.abort();
  request = new AbortController();
  const { signal } = request;
  const current = { view, url: option.value, isFinal: false, isHeldBack: isSame && isLogHeldBack() };
  const hasEnded = option.dataset.running === "false";
  shown = current;
  try {
    const response = await fetch(current.url, { signal });
    const text = await response.text();
    const hasSelection = isSame && getSelection()?.isCollapsed === false && getSelection()?.containsNode(view, true);
    const keepsLog = response.status === OUTAGE && !view.classList.contains("muted");
    if (!hasSelection && !keepsLog) show(view, response.ok ? text : "", response.ok ? "The log is empty." : text);
    current.isHeldBack = Boolean(hasSelection && !keepsLog && text && view.textContent !== text);
    current.isFinal = response.ok && hasEnded && !hasSelection;
  } catch {
    // The next update tries again, and shows a notice if the dashboard has stopped.
  }
  if (!signal.aborted) request = undefined;
}

/**
 * Shows the text and scrolls to its end, unless the user has scrolled up.
 * @param {HTMLElement} view
 * @param {string} text
 * @param {string} placeholder Shown if there is no text.
 */
function show(view, text, placeholder) {
  const isAtEnd = view.scrollHeight - view.scrollTop - view.clientHeight < 4;
  view.classList.toggle("muted", !text);
  if (view.textContent !== (text || placeholder)) view.textContent = text || placeholder;
  if (isAtEnd) view.scrollTop = view.scrollHeight;
}

document.addEventListener("change", ({ target }) => {
  if (!(target instanceof HTMLSelectElement) || target.id !== "log-source") return;
  chosen = target.selectedOptions[0].id;
  updateLog();
});
