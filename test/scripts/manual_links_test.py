"""Links to and within the manual lead to a file and to a heading."""
import os
import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def prose(page):
    return re.sub(r"(?ms)^ *```.*?^ *```", "", page.read_text())


def anchors(page):
    headings = re.findall(r"(?m)^#+ (.*)", prose(page))
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
            for heading in headings}


def is_valid(page, link):
    name, _, anchor = link.partition("#")
    target = page.parent / name if name else page
    return target.exists() and (not anchor or anchor in anchors(target))


def source_files():
    for folder, subfolders, names in os.walk(ROOT):
        subfolders[:] = [name for name in subfolders if name[0] != "."
                         and name not in ("build", "corpus", "node_modules")]
        yield from (Path(folder, name) for name in names)


class ManualLinks(unittest.TestCase):
    def test_lead_somewhere(self):
        pages = [*ROOT.glob("*.md"), *ROOT.glob("doc/**/*.md")]
        links = [(page, link) for page in pages
                 for link in re.findall(r"\]\(([^)\s]+)\)", prose(page))
                 if "://" not in link]
        self.assertGreater(len(links), 100)
        self.assertEqual([f"{page.relative_to(ROOT)}: {link}"
                          for page, link in links
                          if not is_valid(page, link)], [])

    def test_messages_and_comments_name_pages_that_exist(self):
        mention = re.compile(
            r'(?:"([A-Z][\w ]+)\\?" in \S*)?\b(doc/(?!pgweir/)[\w/-]+\.md)')
        found = [(file, heading, ROOT / page) for file in source_files()
                 if file.is_file() for heading, page
                 in mention.findall(file.read_text(errors="replace"))]
        self.assertGreater(len(found), 50)
        self.assertEqual(
            [f"{file.relative_to(ROOT)}: {heading} {page.name}"
             for file, heading, page in found
             if not page.exists()
             or heading and f"# {heading}\n" not in page.read_text()], [])

    def test_each_alert_names_a_section(self):
        rules = (ROOT / "etc/alerts.yml").read_text()
        links = re.findall(r"(?m)^ +manual: (\S+#\S+)$", rules)
        self.assertEqual(len(links), rules.count("- alert: "))
        self.assertEqual([link for link in links
                          if not is_valid(ROOT / "README.md", link)], [])


if __name__ == "__main__":
    unittest.main()
