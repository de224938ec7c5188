// Opens a row of a table in place. Its fields are in a template within the row, or in the panel that data-fields names.

import { fetchPanel } from "./panels.js";

/**
 * A click anywhere in a row presses its button, unless it follows a link or selects text.
 * @param {MouseEvent} event
 */
export function onRowClick({ target }) {
  if (!(target instanceof Element) || target.closest("a")) return;
  const row = target.closest("tr");
  const button = row?.querySelector(".expand");
  if (!row || !button || (!button.contains(target) && getSelection()?.type === "Range")) return;
  if (button.ariaExpanded === "true") {
    close(row);
  } else {
    void open(row, button);
  }
}

/** @param {Element} row */
export function close(row) {
  row.querySelector(".expand")?.setAttribute("aria-expanded", "false");
  if (row.nextElementSibling?.matches(".opened")) row.nextElementSibling.remove();
}

/**
 * @param {HTMLTableRowElement} row
 * @param {Element} button
 */
async function open(row, button) {
  // New entries would push it out of sight.
  const following = document.querySelector("#follow-button[aria-pressed=true]");
  if (following instanceof HTMLElement) following.click();
  button.ariaExpanded = "true";
  const opened = document.createElement("tr");
  opened.className = "opened";
  const cell = opened.insertCell();
  cell.colSpan = row.cells.length;
  row.after(opened);
  const fields = row.querySelector("template")?.content.cloneNode(true) ?? (await fetchPanel(row.dataset.fields ?? ""));
  if (fields) {
    cell.append(fields);
  } else {
    close(row);
  }
}
