# make site builds this. The navigation comes from docs/README.md: see hooks.py.
site_name: WALLE
site_description: Leader election and a replicated log, in SQL, for any PostgreSQL client
site_url: !ENV [SITE_URL, ""]
docs_dir: ../../docs
site_dir: ../../_site
hooks: [hooks.py]

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

# The site loads nothing from other hosts. So it has no web fonts, and no repo_url, for which the theme would ask GitHub.
theme:
  name: material
  custom_dir: theme
  font: false
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections
    - navigation.tabs
    - search.highlight
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: { icon: material/weather-night, name: Dark }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: { icon: material/weather-sunny, name: Light }
extra_css: [manual.css]
extra_javascript: [flags.js]
extra:
  source_url: !ENV [SOURCE_URL, "https://github.com/walle-log/walle/blob/main"]

plugins:
  - search:
      separator: '[\s\-,:;=()\[\]/"]+|\.(?!\d)'

markdown_extensions:
  - sane_lists
  - pymdownx.highlight:
      pygments_lang_class: true # for manual.css
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } } # the same anchors as on GitHub
