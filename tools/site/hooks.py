"""Hooks for MkDocs that make a site of docs/, whose Markdown is written to be read in the repository.

They add the reference of the program in WALLE_PROGRAM and a few pages from outside docs/, take the navigation from the
manual's index, rank the pages for the search, and point links that leave the site at the repository.
Any warning fails the build.
"""

import logging
import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from itertools import groupby
from pathlib import Path
from typing import TypeAlias

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

Navigation: TypeAlias = list["str | dict[str, str | Navigation]"]

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"

# Files outside docs/, and their names on the site.
IMPORTED = {
    ROOT / "CHANGELOG.md": "changelog.md",
    ROOT / "client/python/README.md": "packages/python.md",
    ROOT / "client/typescript/README.md": "packages/typescript.md",
}
SOURCES = {name: path for path, name in IMPORTED.items()}

# Factors for the search's scores, by the first part of a page's name. A word in a heading counts a thousand times,
# so it takes a far smaller factor to rank a section last.
SEARCH_BOOSTS = {"troubleshooting.md": 2, "commands": 0.3, "changelog.md": 0.01, "internals": 1e-9}

log = logging.getLogger("mkdocs.hooks")


def on_files(files: Files, config: MkDocsConfig) -> Files:
    commands = command_pages()
    for name, text in commands.items():
        files.append(File.generated(config, name, content=text))
    for path, name in IMPORTED.items():
        files.append(File.generated(config, name, content=path.read_text()))
    navigation = index_navigation((DOCS / "README.md").read_text())
    navigation.insert(3, {"Commands": command_navigation(list(commands))})  # beside the SQL reference
    config.nav = navigation
    return files


def command_pages() -> dict[str, str]:
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run([os.environ["WALLE_PROGRAM"], "man", "--markdown", directory], check=True)
        return {f"commands/{path.name}": path.read_text() for path in sorted(Path(directory).iterdir())}


def command_navigation(names: list[str]) -> Navigation:
    """Lists the commands, each with its subcommands below it."""
    commands: Navigation = []
    for words, group in groupby(names, lambda name: Path(name).stem.split("_")[:2]):
        pages: Navigation = [*group]
        commands.append(pages[0] if len(pages) == 1 else {" ".join(words): pages})
    return [{"All commands": commands}]


def index_navigation(index: str) -> Navigation:
    """Makes a tab of each heading in the index, and a group of each item that begins with a bold label."""
    introduction, *sections = index.split("\n## ")
    listed_below = linked_pages("".join(sections))
    start = [page for page in linked_pages(introduction) if page not in listed_below]
    tabs: Navigation = [{"Start": ["README.md", *start]}]
    for section in sections:
        title, _, body = section.partition("\n")
        entries: Navigation = []
        for item in body.split("\n- "):
            if label := re.match(r"\*\*(.+?):\*\*", item):
                entries.append({label[1]: linked_pages(item)})
            else:
                entries += linked_pages(item)
        tabs.append({title: entries})
    return tabs


def linked_pages(text: str) -> Navigation:
    return [IMPORTED.get((DOCS / name).resolve(), name) for name in re.findall(r"\]\(([\w./-]+\.md)\)", text)]


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    name = page.file.src_uri
    source = SOURCES.get(name, DOCS / name)

    def link(match: re.Match[str]) -> str:
        target = (source.parent / match[1]).resolve()
        if target in IMPORTED:
            target = DOCS / IMPORTED[target]
        if target.is_relative_to(DOCS):
            return f"]({os.path.relpath(target, (DOCS / name).parent)}"  # MkDocs checks this one
        if not target.exists():
            log.warning("%s links to %s, which does not exist", name, match[1])
        return f"]({config.extra['source_url']}/{target.relative_to(ROOT)}"

    if boost := SEARCH_BOOSTS.get(name.split("/")[0]):
        page.meta["search"] = {"boost": boost}
    markdown = re.sub(r"\]\(([\w./-]+)(?=[)#])", link, markdown)
    return "\n".join(widen_lists(markdown.split("\n")))


def widen_lists(lines: list[str]) -> Iterator[str]:
    """Python-Markdown needs an item's content indented by four spaces, and a blank line before the next item if that
    content has several blocks. On GitHub, the content lines up with the item's text.
    """
    width, has_blocks, fenced = 0, False, False
    for line in lines:
        fenced ^= line.startswith("```")
        marker = None if fenced else re.match(r"(-|\d+\.) ", line)
        if marker:
            if has_blocks or not width:
                yield ""
            width, has_blocks = marker.end(), False
        elif not line:
            has_blocks = True
        elif width and line.startswith(" " * width):
            line = "    " + line[width:]
        else:
            width = 0
        yield line


def on_page_content(html: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """In a table, GitHub needs a backslash before a bar even in code, where Python-Markdown would show it."""
    return re.sub(r"<td.*?</td>", lambda cell: cell[0].replace(r"\|", "|"), html)


def on_post_page(output: str, page: Page, config: MkDocsConfig) -> str:
    for url in re.findall(r'<(?:\w+ [^>]*\bsrc|link (?!rel="canonical")[^>]*\bhref)="((?:https?:)?//[^"]*)', output):
        log.warning("%s loads %s from the network", page.file.src_uri, url)
    return output
