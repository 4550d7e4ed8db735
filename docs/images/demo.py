"""Record the README's animation from the report of ``everypoint demo --all``: ``python -m docs.images.demo``."""

import io
from pathlib import Path

from PIL import Image

from tests.browser import browser

SHOW = "(slider, value) => Object.assign(slider, { value }).dispatchEvent(new Event('input'))"

with browser() as chromium:
    page, pictures = chromium.new_page(viewport={"width": 1180, "height": 800}, reduced_motion="reduce"), []
    page.goto(Path("demo/results/report.html").absolute().as_uri())
    for t in range(45):
        page.locator(".leading input").evaluate(SHOW, t)
        page.wait_for_timeout(200)
        pictures.append(Image.open(io.BytesIO(page.locator(".leading .pictures").screenshot())))
path = Path(__file__).with_suffix(".webp")
pictures[0].save(path, save_all=True, append_images=pictures[1:], duration=[600] + [90] * 44, loop=0, quality=60)
