// Fetches panels, and updates the page with them.

/** @param {number} ms */
export function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Resolves when the page can be seen. A tab in the background sends no queries. */
export async function visible() {
  while (document.hidden) {
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
  }
}

/**
 * Returns the content of a panel, or null if the console does not answer or the request was aborted.
 * @param {string} url
 * @param {RequestInit} [options]
 * @returns {Promise<DocumentFragment | null>}
 */
export async function fetchPanel(url, options) {
  const html = await fetch(url, options)
    .then((response) => (response.ok ? response.text() : null))
    .catch(() => null);
  if (!options?.signal?.aborted) document.getElementById("offline")?.toggleAttribute("hidden", html !== null);
  if (html === null) return null;
  const template = document.createElement("template");
  template.innerHTML = html;
  return template.content;
}

/**
 * Loads the URL in data-panel, and again data-every milliseconds after each answer. Without data-every, it resolves
 * when there is no error that another attempt could end.
 * @param {HTMLElement} panel
 * @param {() => void} [changed]
 */
export async function keepFresh(panel, changed) {
  const every = Number(panel.dataset.every ?? 0);
  for (;;) {
    const content = await fetchPanel(panel.dataset.panel ?? "");
    if (content && panel.ariaBusy !== "true") {
      morph(panel, content);
      changed?.();
      if (!every && !panel.querySelector("[data-retry]")) return;
    }
    await sleep(every || 1000);
    await visible();
  }
}

/**
 * Makes the children of a node like those of another, which it uses up. Unlike replacing them, this keeps the focus,
 * the selection, scroll positions and open details.
 * @param {Node} old
 * @param {Node} fresh
 */
export function morph(old, fresh) {
  let next = old.firstChild;
  for (const child of [...fresh.childNodes]) {
    const twin = twinOf(child, next);
    if (!twin) {
      old.insertBefore(child, next);
      continue;
    }
    removeUpTo(next, twin);
    update(twin, child);
    next = twin.nextSibling;
  }
  removeUpTo(next, null);
}

/** @param {Node} node */
function keyOf(node) {
  return node instanceof Element ? node.getAttribute("data-key") : null;
}

/**
 * Returns the old node that a fresh one stands for: the next one, or a later one with the same data-key.
 * @param {Node} fresh
 * @param {ChildNode | null} next
 */
function twinOf(fresh, next) {
  const key = keyOf(fresh);
  while (key !== null && next && keyOf(next) !== key) next = next.nextSibling;
  return next?.nodeName === fresh.nodeName && keyOf(next) === key ? next : null;
}

/**
 * @param {ChildNode | null} node
 * @param {ChildNode | null} end
 */
function removeUpTo(node, end) {
  while (node && node !== end) {
    const next = node.nextSibling;
    node.remove();
    node = next;
  }
}

/**
 * @param {Node} old
 * @param {Node} fresh
 */
function update(old, fresh) {
  if (!(old instanceof Element && fresh instanceof Element)) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  if (old instanceof HTMLTemplateElement && fresh instanceof HTMLTemplateElement) old.content.replaceChildren(fresh.content);
  if (!old.hasAttribute("data-chart")) morph(old, fresh); // a chart's children are uPlot's
}
