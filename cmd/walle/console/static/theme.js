// This is no module, so it runs before the first paint, and a page does not flash in the other theme.
document.documentElement.dataset.theme = localStorage.getItem("theme") ?? "";
