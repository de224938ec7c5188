// The search takes a leading hyphen to mean "not", and would find nothing for --flag. So drop those hyphens.
document.querySelector(".md-search__input")?.addEventListener("input", ({ target }) => {
  if (target instanceof HTMLInputElement) {
    target.value = target.value.replace(/(^|\s)--(?=\w)/g, "$1");
  }
});
