"""An mdBook preprocessor for links that lead out of the book, which would be dead once it is rendered.

A linked Markdown file that the summary does not list, such as a decision record or a crate's README, becomes a page
at the end of the book, which sidebar.css hides. A link to any other file becomes text with its path.
"""

import json
import os
import re
import sys
from pathlib import Path

BOOK = Path(__file__).resolve().parent / "src"
ROOT = BOOK.parent.parent
IN_SIDEBAR = [ROOT / "CHANGELOG.md", ROOT / "CONTRIBUTING.md", ROOT / "ARCHITECTURE.md"]
# Code comes first, so that nothing in it is taken for a link.
LINK = re.compile(r"```.*?```|`[^`]*`|\[((?:`[^`]*`|[^\]`])*)\]\(([^):#\s]+)(#[^)]*)?\)", re.DOTALL)


def page(file):
    """Where a file is in the book."""
    return file if file.is_relative_to(BOOK) else BOOK / "repository" / file.relative_to(ROOT)


def relinked(text, file, outside):
    """The text of a file with links that work from its page. Adds the Markdown files that it links to `outside`."""

    def link(found):
        words, target, anchor = found.groups()
        if target is None:
            return found[0]
        target = (file.parent / target).resolve()
        if (target / "README.md").exists():
            target /= "README.md"
        if not target.is_relative_to(BOOK) or target.is_relative_to(BOOK / "decisions"):
            if target.suffix != ".md":
                path = target.relative_to(ROOT)
                return f"`{path}`" if str(path).endswith(words.strip("`/")) else f"{words} (`{path}`)"
            if target not in outside:
                outside.append(target)
        # mdBook renames these pages, but not the links to them.
        rendered = re.sub(r"(README|SUMMARY)\.md$", "index.md", os.path.relpath(page(target), page(file).parent))
        return f"[{words}]({rendered}{anchor or ''})"

    return LINK.sub(link, text)


def chapters(items):
    for chapter in (item["Chapter"] for item in items if "Chapter" in item):
        yield chapter
        yield from chapters(chapter["sub_items"])


def main():
    _, book = json.load(sys.stdin)
    outside, added = [*IN_SIDEBAR, *ROOT.glob("actors/*/README.md")], {}
    for chapter in chapters(book["items"]):
        chapter["content"] = relinked(chapter["content"], BOOK / chapter["source_path"], outside)
    # The list grows while its files are read.
    for file in outside:
        content = relinked(file.read_text(), file, outside)
        path = str(page(file).relative_to(BOOK)).replace("README.md", "index.md")
        name = content.partition("\n")[0].lstrip("# ")
        added[file] = dict(name=name, content=content, path=path, sub_items=[], parent_names=[])
    book["items"] += [{"Chapter": added[file]} for file in IN_SIDEBAR + sorted(added.keys() - IN_SIDEBAR)]
    json.dump(book, sys.stdout)


# mdBook first asks whether a renderer is supported, and takes success as yes.
if len(sys.argv) == 1:
    main()
