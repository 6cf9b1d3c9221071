"""An mdBook preprocessor for links that lead out of the book, which would be dead once it is rendered.

A linked Markdown file becomes a chapter of the last part. A link to any other file becomes text with its path.
"""

import json
import os
import re
import sys
from pathlib import Path

BOOK = Path(__file__).resolve().parent / "src"
ROOT = BOOK.parent.parent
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
        if not target.is_relative_to(BOOK):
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
    outside, added = [ROOT / "ARCHITECTURE.md", ROOT / "CHANGELOG.md", *ROOT.glob("actors/*/README.md")], {}
    for chapter in chapters(book["items"]):
        chapter["content"] = relinked(chapter["content"], BOOK / chapter["source_path"], outside)
    # The list grows while its files are read.
    for file in outside:
        content = relinked(file.read_text(), file, outside)
        path = str(page(file).relative_to(BOOK)).replace("README.md", "index.md")
        name = content.partition("\n")[0].lstrip("# ")
        added[len(file.parts), path] = dict(name=name, content=content, path=path, sub_items=[], parent_names=[])
    book["items"] += [{"PartTitle": "Inside the repository"}] + [{"Chapter": added[key]} for key in sorted(added)]
    json.dump(book, sys.stdout)


# mdBook first asks whether a renderer is supported, and takes success as yes.
if len(sys.argv) == 1:
    main()
