"""Every relative link of the manual leads to a file and to a heading."""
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


if __name__ == "__main__":
    unittest.main()
