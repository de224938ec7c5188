// The live tail. Entry ids stay strings here, because a number would round them.

import { fetchPanel, morph, sleep, visible } from "./panels.js";
import { close } from "./rows.js";

const pollMillis = 400;

/**
 * Makes the button follow the stream. The fragment #follow presses it.
 * @param {HTMLElement} panel
 * @param {Promise<void>} shown resolves when the panel has its first page
 */
export function offerFollow(panel, shown) {
  const button = document.getElementById("follow-button");
  if (!button) return;
  let following = new AbortController();
  button.addEventListener("click", () => {
    following.abort();
    following = new AbortController();
    const { signal } = following;
    button.ariaPressed = String(button.ariaPressed !== "true");
    if (button.ariaPressed === "true") void shown.then(() => follow(panel, signal));
  });
  if (location.hash === "#follow") button.click();
}

/**
 * @param {HTMLElement} panel
 * @param {AbortSignal} signal
 */
async function follow(panel, signal) {
  while (!signal.aborted) {
    const url = new URL(panel.dataset.panel ?? "", location.href);
    url.searchParams.set("after", panel.querySelector(".entries")?.getAttribute("data-cursor") ?? "");
    const content = await fetchPanel(url.href, { signal });
    if (content && !signal.aborted) show(panel, content);
    await sleep(pollMillis);
    await visible();
  }
}

/**
 * Puts new entries on top. They replace the table if they do not join its rows, so it never has a hole, and never mixes
 * two streams. After an error the table stays, and the next poll continues from it.
 * @param {HTMLElement} panel
 * @param {DocumentFragment} content
 */
function show(panel, content) {
  const old = panel.querySelector(".entries");
  const fresh = content.querySelector(".entries");
  const problem = content.querySelector(".problem");
  panel.querySelector(":scope > .problem:first-child")?.remove();
  if (old && problem) {
    panel.prepend(problem);
    return;
  }
  const rows = [...content.querySelectorAll("tbody tr")];
  const body = panel.querySelector("tbody");
  if (!old || !fresh?.hasAttribute("data-joins") || (rows.length > 0 && !body)) {
    morph(panel, content);
    return;
  }
  panel.querySelector(".source")?.remove(); // the majority may have been lost, or have returned
  old.before(...content.querySelectorAll(".source"));
  old.setAttribute("data-cursor", fresh.getAttribute("data-cursor") ?? "");
  for (const row of rows) row.classList.add("new");
  body?.prepend(...rows);
  trim(panel, Number(fresh.getAttribute("data-max-rows")));
}

/**
 * Removes the oldest rows, and lets the next page begin with them.
 * @param {HTMLElement} panel
 * @param {number} maxRows
 */
function trim(panel, maxRows) {
  const surplus = [...panel.querySelectorAll("tr[data-key]")].slice(maxRows);
  const link = panel.querySelector("a[rel=next]");
  if (surplus.length === 0 || !(link instanceof HTMLAnchorElement)) return;
  const url = new URL(link.href);
  url.searchParams.set("page", surplus[0].getAttribute("data-key") ?? "");
  link.href = url.href;
  link.hidden = false;
  for (const row of surplus) {
    close(row);
    row.remove();
  }
}
