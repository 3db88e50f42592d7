"""Uses a page as a person does: it moves the pointer to the words that are seen, and presses it.

A click on an element would reach that element even where another one covers it.
"""

from dataclasses import dataclass

from commands import poll
from engines import Driver, Json

# The code of this key in WebDriver.
ENTER = "\ue007"

# Returns the middle of the first visible text that has the words, within what a selector finds.
FIND_WORDS = """
const [words, within] = arguments;
for (const root of document.querySelectorAll(within)) {
  const texts = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const start = texts.currentNode.data.indexOf(words);
    if (start < 0) continue;
    const range = document.createRange();
    range.setStart(texts.currentNode, start);
    range.setEnd(texts.currentNode, start + words.length);
    const { x, y, width, height } = range.getBoundingClientRect();
    if (width > 0) return { x: Math.round(x + width / 2), y: Math.round(y + height / 2) };
  }
}
return null;
"""


@dataclass(frozen=True)
class Page:
    """The window of a browser. `within` is a CSS selector."""

    driver: Driver

    def open(self, url: str) -> None:
        """Load an address, in a window as wide as that of a laptop."""
        self.driver("SetWindowRect", {"width": 1280, "height": 900})
        self.driver("Navigate", {"url": url})

    def see(self, words: str, within: str = "main") -> dict[str, int]:
        """Wait until the page has loaded and shows some words. Return where they are."""

        def look() -> Json:
            is_loading = self._run("return !!document.querySelector('[aria-busy=true]')")
            return None if is_loading else self._run(FIND_WORDS, words, within)

        point: dict[str, int] = poll(f"the words {words!r} in {within}", look)
        return point

    def click(self, words: str, within: str = "main") -> None:
        """Press and release the pointer on some words."""
        actions = [
            {"type": "pointerMove", **self.see(words, within)},
            {"type": "pointerDown", "button": 0},
            {"type": "pointerUp", "button": 0},
        ]
        self._act({"type": "pointer", "id": "mouse", "actions": actions})

    def press(self, keys: str) -> None:
        """Type into whatever has the focus."""
        actions = [{"type": move, "value": key} for key in keys for move in ("keyDown", "keyUp")]
        self._act({"type": "key", "id": "keyboard", "actions": actions})

    def arrive_at(self, part: str) -> None:
        """Wait until the address has this part."""
        poll(f"an address with {part}", lambda: part in self.address())

    def address(self) -> str:
        """Return the address of the page."""
        return str(self._run("return location.href"))

    def _act(self, source: dict[str, object]) -> None:
        self.driver("PerformActions", {"actions": [source]})

    def _run(self, script: str, *arguments: str) -> Json:
        return self.driver("ExecuteScript", {"script": script, "args": arguments})
