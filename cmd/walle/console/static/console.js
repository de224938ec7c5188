// The script of every page. The server renders all HTML, and this only moves it into place: no text from the cluster
// is ever made into markup here.

import { drawCharts } from "./charts.js";
import { offerFollow } from "./follow.js";
import { fetchPanel, keepFresh, morph } from "./panels.js";
import { onRowClick } from "./rows.js";

/** Ends the request of the form that was sent last. */
let sending = new AbortController();

/** @type {Set<HTMLElement>} The panels that have had their first content. */
const arrived = new Set();

/**
 * Sends a form, and shows the answer in an element.
 * @param {HTMLFormElement} form
 * @param {HTMLElement | null} submitter
 * @param {HTMLElement} target
 */
async function send(form, submitter, target) {
  if (target.ariaBusy === "true") return;
  const body = new URLSearchParams();
  for (const [name, value] of new FormData(form, submitter)) body.append(name, String(value));
  sending = new AbortController();
  target.ariaBusy = "true";
  const answer = await fetchPanel(form.action, { method: "POST", body, signal: sending.signal });
  target.ariaBusy = null;
  const cancelled = document.getElementById("cancelled");
  if (answer) {
    morph(target, answer);
  } else if (cancelled instanceof HTMLTemplateElement) {
    morph(target, cancelled.content.cloneNode(true));
  }
}

/** @param {SubmitEvent} event */
function onSubmit(event) {
  const form = /** @type {HTMLFormElement} */ (event.target);
  const target = document.getElementById(form.dataset.into ?? "");
  if (!target) return;
  event.preventDefault();
  void send(form, event.submitter, target);
}

/**
 * A fast answer may arrive between the two clicks of a double click, and the second would run the statement again.
 * @param {MouseEvent} event
 */
function ignoreSecondClick(event) {
  if (event.detail > 1 && event.target instanceof Element && event.target.closest("[data-into] button")) event.preventDefault();
}

/**
 * An export takes the search as it is typed, even if that has not been sent yet.
 * @param {FormDataEvent} event
 */
function addSearch({ formData }) {
  const search = document.querySelector("form.search");
  if (!(search instanceof HTMLFormElement)) return;
  for (const [name, value] of new FormData(search)) formData.set(name, value);
}

/**
 * Keeps the statement of the SQL page while the tab is open. In the URL, a password would enter the browser's history.
 * @param {HTMLTextAreaElement} editor
 */
function keepStatement(editor) {
  const key = `sql${location.search}`;
  editor.value = sessionStorage.getItem(key) ?? editor.value;
  addEventListener("pagehide", () => sessionStorage.setItem(key, editor.value));
}

/**
 * A key activates the element that names it in aria-keyshortcuts, unless the user is typing.
 * @param {KeyboardEvent} event
 */
function onKey(event) {
  const focused = event.target;
  if (event.key === "Escape") {
    sending.abort();
    document.querySelector(".menu[open]")?.removeAttribute("open");
  } else if (event.key === "Enter" && (event.ctrlKey || event.metaKey) && focused instanceof HTMLTextAreaElement) {
    if (!event.repeat) focused.form?.requestSubmit();
  }
  const typing = focused instanceof Element && focused.matches("input, textarea, select");
  if (typing || event.ctrlKey || event.metaKey || event.altKey) return;
  const target = document.querySelector(`[aria-keyshortcuts="${CSS.escape(event.key)}"]:not([hidden])`);
  if (!(target instanceof HTMLElement)) return;
  event.preventDefault();
  target.focus();
  target.click();
}

/**
 * Keeps the element that the URL's fragment names in view while the panels around it arrive, and so move it.
 * @param {HTMLElement} panel has just been updated
 */
function keepTargetInView(panel) {
  if (arrived.has(panel)) return;
  arrived.add(panel);
  document.querySelector(":target")?.closest(".card")?.scrollIntoView();
}

function switchTheme() {
  const root = document.documentElement;
  const dark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  root.dataset.theme = dark ? "light" : "dark";
  localStorage.setItem("theme", root.dataset.theme);
  drawCharts();
}

document.addEventListener("submit", onSubmit);
document.addEventListener("click", onRowClick);
document.addEventListener("click", ignoreSecondClick);
document.addEventListener("keydown", onKey);
document.getElementById("export")?.addEventListener("formdata", addSearch);
document.querySelectorAll("textarea").forEach(keepStatement);
document.getElementById("theme")?.addEventListener("click", switchTheme);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", drawCharts);
addEventListener("resize", drawCharts);

for (const panel of document.querySelectorAll("[data-panel]")) {
  if (!(panel instanceof HTMLElement)) continue;
  const shown = keepFresh(panel, () => {
    if (panel.id === "charts") drawCharts();
    keepTargetInView(panel);
  });
  if (panel.id === "entries") offerFollow(panel, shown);
}
