"""The page in a real browser, with a server whose tracks are known: drafts, final tracks, edits of points."""

import contextlib

import pytest
from playwright.sync_api import Page, expect

from tests.browser import drawn, reload, serving, until
from tests.unit.interfaces.viewer import faked

pytestmark = pytest.mark.slow
IMPROVING = "Draft, improving …"


@pytest.fixture
def visit(window):
    """Opens the page of a made server; afterwards no script may have failed."""
    page, errors = window
    errors.clear()
    with contextlib.ExitStack() as stack:

        def open_page(server: faked.Faked, ready: bool = True) -> Page:
            address = stack.enter_context(serving(server.application()))
            stack.callback(server.close)
            page.goto(f"{address}/token/")
            if ready:
                expect(page.locator("#busy")).to_be_hidden()
            return page

        yield open_page
        page.goto("about:blank")  # nothing may wait for this server
    assert errors == []


def at(page: Page, x: float, y: float) -> tuple[float, float]:
    """Where a pixel of the video is in the window."""
    box = page.locator("#panels canvas").bounding_box()
    assert box is not None
    scale = min(box["width"] / faked.WIDTH, box["height"] / faked.HEIGHT)
    middle = box["x"] + box["width"] / 2, box["y"] + box["height"] / 2
    return middle[0] + (x - faked.WIDTH / 2) * scale, middle[1] + (y - faked.HEIGHT / 2) * scale


def colour(page: Page, x: float, y: float, canvas: str = "#panels canvas") -> list[int]:
    """What the page shows at a pixel of the video, or at a position of another canvas."""
    drawn(page)
    place = at(page, x, y) if canvas == "#panels canvas" else (x, y)
    script = """([selector, x, y]) => {
        const canvas = document.querySelector(selector);
        const box = canvas.getBoundingClientRect();
        const [left, top] = [x - box.left, y - box.top].map((value) => Math.round(value * devicePixelRatio));
        return [...canvas.getContext("2d").getImageData(left, top, 1, 1).data];
    }"""
    return page.evaluate(script, [canvas, *place])


def drag(page: Page, start: tuple[float, float], end: tuple[float, float]) -> None:
    page.mouse.move(*start)
    page.mouse.down()
    page.mouse.move(*end, steps=3)
    page.mouse.up()


def test_a_click_shows_a_draft_that_becomes_final(visit):
    server = faked.Faked()
    page = visit(server)
    chosen, left = page.locator("#chosen p"), page.locator("#left")
    page.mouse.click(*at(page, 20, 24))
    page.keyboard.press("ArrowRight")
    expect(chosen).to_have_text("point-1  22.0, 28.0  visible")  # a draft is 4 px too low
    expect(left).to_have_text(IMPROVING)
    server.finish(0, 5)
    expect(chosen).to_have_text("point-1  22.0, 24.0  visible")
    expect(left).to_have_text("Draft, 50 % final")
    page.keyboard.press("End")
    expect(chosen).to_have_text("point-1  42.0, 28.0  visible")
    server.finish(6, 11)
    expect(chosen).to_have_text("point-1  42.0, 24.0  visible")
    expect(left).to_have_text("")
    page.keyboard.press("Home")
    page.mouse.click(*at(page, 30, 10))
    expect(page.locator("#rows .row")).to_have_count(2)
    until(page, lambda: len(server.asked[-1]["points"]) == 2)
    first = next(asked for asked in server.asked if len(asked["points"]) == 2)
    assert [point["have"] for point in first["points"]] == [3, 0]  # nothing is sent twice


def test_the_proposed_frames_come_in_turn(visit):
    server = faked.Faked()
    server.doubtful = [7, 2]
    page = visit(server)
    page.keyboard.press("End")
    page.mouse.click(*at(page, 40, 24))
    expect(page.locator("#left")).to_have_text(IMPROVING)
    for x in (32, 22, 32):  # frames 7, 2, 7
        page.get_by_role("button", name="Next uncertain frame").click()
        expect(page.locator("#chosen p")).to_have_text(f"point-1  {x}.0, 28.0  visible, low confidence")
    assert max(colour(page, 32, 28.3)[:3]) < 60 < max(colour(page, 32, 27.7)[:3])  # its lower half is dark


def test_holding_places_a_point_slowly_under_a_magnifier(visit):
    page = visit(faked.Faked())
    picture = "document.querySelector('#panels canvas').toDataURL()"
    expect(page.locator("#chosen p")).to_contain_text("hold for a magnifier")
    before = page.evaluate(picture)
    page.mouse.move(*at(page, 20, 24))
    page.mouse.down()
    page.evaluate("() => new Promise((done) => setTimeout(done, 300))")  # timers of one length fire in their order
    page.wait_for_function(f"before => {picture} !== before", arg=before)
    page.mouse.move(*at(page, 28, 20))
    page.mouse.up()
    expect(page.locator("#chosen p")).to_have_text("point-1  22.0, 23.0  visible")


def test_a_dragged_point_stays_where_it_was_put(visit):
    server = faked.Faked()
    page = visit(server)
    page.mouse.click(*at(page, 20, 24))
    page.keyboard.press("ArrowRight")
    expect(page.locator("#chosen p")).to_have_text("point-1  22.0, 28.0  visible")
    server.quiet = True
    drag(page, at(page, 22, 28), at(page, 40, 12))
    expect(page.locator("#chosen p")).to_have_text("point-1  40.0, 12.0  visible")
    until(page, lambda: colour(page, 40, 12) != colour(page, 22, 28) == colour(page, 60, 40))


def test_points_keep_their_colours_and_strength(visit):
    page = visit(faked.Faked())
    places = [(10, 10), (30, 10), (50, 10), (10, 30)]
    seen = []
    for number, place in enumerate(places[:3], start=1):
        page.mouse.click(*at(page, *place))
        expect(page.locator("#chosen p")).to_contain_text(f"point-{number} ")
        seen.append(colour(page, *place))
    assert [colour(page, *place) for place in places[:3]] == seen
    page.mouse.click(*at(page, *places[1]))
    page.keyboard.press("Delete")
    expect(page.locator("#rows .row")).to_have_count(2)
    page.mouse.click(*at(page, *places[3]))
    expect(page.locator("#rows .row")).to_have_count(3)
    assert colour(page, *places[3]) not in [colour(page, *place) for place in places[:3]]


def test_a_point_is_renamed_without_tracking_it_again(visit):
    server, name = faked.Faked(), '<b>it\'s "nose"</b>, =1+1'
    page = visit(server)
    for x in (10, 30):
        page.mouse.click(*at(page, x, 10))
    rows = page.locator("#rows .name")
    expect(rows).to_have_text(["point-1", "point-2"])
    page.keyboard.press("ArrowRight")
    expect(page.locator("#chosen p")).to_have_text("point-2  32.0, 14.0  visible")
    asked = len(server.asked)
    rows.first.dblclick()
    page.keyboard.type(name)
    page.keyboard.press("Enter")
    expect(rows).to_have_text([name, "point-2"])
    expect(page.locator("#chosen p")).to_have_text(f"{name}  12.0, 14.0  visible")
    page.click("#chosen .called")
    page.keyboard.type("point-2")
    page.keyboard.press("Enter")
    expect(page.locator("#message")).to_contain_text("Another point is called point-2")
    expect(rows).to_have_text([name, "point-2"])
    page.click("#save")
    expect(page.locator("#save")).to_be_disabled()
    assert [point["name"] for point in server.saved] == [name, "point-2"]
    assert all(point["have"] for again in server.asked[asked:] for point in again["points"])


def test_only_what_lies_between_the_in_and_out_points_is_played_and_tracked(visit):
    server = faked.Faked()
    server.finish(0, 11)
    page = visit(server)
    page.mouse.click(*at(page, 30, 10))
    for _ in range(3):
        page.keyboard.press("ArrowRight")
    page.keyboard.press("i")
    for _ in range(2):
        page.keyboard.press("ArrowRight")
    page.keyboard.press("o")
    until(page, lambda: any((asked["first"], asked["last"]) == (3, 5) for asked in server.asked))
    expect(page.locator("#whole")).to_have_text("3 to 5")
    number = page.locator("#number")
    page.evaluate("""() => {
        window.seen = new Set();
        const number = document.getElementById("number");
        new MutationObserver(() => window.seen.add(number.textContent)).observe(number, { childList: true });
    }""")
    page.keyboard.press("Space")
    page.wait_for_function("window.seen.size === 3")
    page.wait_for_function("document.getElementById('number').textContent.startsWith('4')")
    page.keyboard.press("Space")
    assert page.evaluate("[...window.seen].sort()") == ["3 / 11", "4 / 11", "5 / 11"]
    box = page.locator("#out").bounding_box()
    drag(page, (box["x"] + 2, box["y"] + 5), (box["x"] + 900, box["y"] + 5))
    expect(page.locator("#whole")).to_have_text("3 to 11")
    page.keyboard.press("Escape")  # chooses nothing
    page.keyboard.press("Escape")
    expect(page.locator("#whole")).to_be_hidden()
    expect(number).to_contain_text("/ 11")


def test_a_closed_page_opens_as_it_was(visit):
    server = faked.Faked()
    page = visit(server)
    page.mouse.click(*at(page, 10, 10))
    page.mouse.click(*at(page, 30, 10))
    expect(page.locator("#rows .row")).to_have_count(2)
    page.keyboard.press("Delete")
    page.keyboard.press("ArrowRight")
    page.keyboard.press("i")
    page.mouse.click(*at(page, 50, 30))
    expect(page.locator("#rows .name")).to_have_text(["point-1", "point-3"])
    before = colour(page, 50, 30)
    until(page, lambda: server.kept and server.kept["between"] == [1, 11])
    reload(page)
    expect(page.locator("#rows .name")).to_have_text(["point-1", "point-3"])
    expect(page.locator("#number")).to_have_text("1 / 11")
    expect(page.locator("#whole")).to_have_text("1 to 11")
    expect(page.locator("#left")).to_have_text(IMPROVING)
    assert colour(page, 50, 30) == before
    expect(page.locator("#save")).to_be_enabled()


def test_points_that_nobody_keeps_are_not_lost_without_a_question(visit):
    server = faked.Faked()
    server.keeping = False
    page = visit(server)
    page.mouse.click(*at(page, 10, 10))
    with page.expect_event("dialog") as question:
        reload(page)
    assert question.value.type == "beforeunload"
    expect(page.locator("#chosen p")).to_contain_text("Click a point")


def test_a_damaged_file_of_points_costs_no_point_that_was_kept(visit):
    server = faked.Faked()
    page = visit(server)
    with page.expect_response(lambda answer: "changes" in (answer.request.post_data or "")):
        page.mouse.click(*at(page, 10, 10))
    server.damaged = True
    reload(page)
    expect(page.locator("#message")).to_have_text("clip.queries.csv has no header.")
    page.mouse.click(*at(page, 30, 30))
    server.damaged = False
    reload(page)
    expect(page.locator("#rows .name")).to_have_text(["point-1", "point-2"])


def test_final_tracks_are_asked_for_again_when_objects_have_been_followed(visit):
    server = faked.Faked()
    server.finish(0, 11)
    page = visit(server)
    page.mouse.click(*at(page, 20, 24))
    page.keyboard.press("End")
    expect(page.locator("#chosen p")).to_have_text("point-1  42.0, 24.0  visible")
    server.speed, server.followed = 1, 1
    expect(page.locator("#chosen p")).to_have_text("point-1  31.0, 24.0  visible")


def test_cuts_are_shown_once_they_are_known_and_tracks_are_asked_for_again(visit):
    server = faked.Faked()
    server.finish(0, 11)
    page = visit(server)
    page.mouse.click(*at(page, 20, 24))
    page.keyboard.press("ArrowRight")
    expect(page.locator("#chosen p")).to_have_text("point-1  22.0, 24.0  visible")
    expect(page.locator("#left")).to_be_empty()
    asked, server.cuts = len(server.asked), [6]
    box = page.locator("#area").bounding_box()
    red = [0xFF, 0x7B, 0x72, 255]
    until(page, lambda: colour(page, box["x"] + box["width"] / 2, box["y"] + 1, "#area") == red)
    until(page, lambda: len(server.asked) > asked)
    expect(page.locator("#cut")).to_be_hidden()
    page.locator("#frame").fill("6")
    expect(page.locator("#cut")).to_be_visible()


@pytest.mark.parametrize("how", ["drag", "click"])
def test_a_point_outside_the_picture_is_placed_in_it(visit, how):
    server = faked.Faked()
    server.finish(0, 11)
    page = visit(server)
    chosen = page.locator("#chosen p")
    page.mouse.click(*at(page, 60, 24))
    page.locator("#frame").fill("4" if how == "drag" else "11")  # beside the picture, or beyond the window
    expect(chosen).to_have_text(f"point-1  {68 if how == 'drag' else 82}.0, 24.0  occluded")
    if how == "drag":
        drag(page, at(page, 68, 24), at(page, 30, 10))
    else:
        page.get_by_role("button", name="Place here").click()
        expect(chosen).to_contain_text("Click where point-1 is")
        page.mouse.click(*at(page, 30, 10))
    expect(chosen).to_have_text("point-1  30.0, 10.0  visible")
    expect(page.locator("#rows .name")).to_have_text(["point-1"])


def test_an_edit_arrives_once_the_connection_is_back(visit):
    server = faked.Faked()
    page = visit(server)

    def is_edit(request):
        return "changes" in (request.post_data or "")

    # The connection breaks while the edit is under way. After a failed poll, the page would refuse the edit.
    page.route("**/document", lambda route: route.abort() if is_edit(route.request) else route.continue_())
    with page.expect_event("requestfailed", is_edit):
        page.mouse.click(*at(page, 20, 24))
    page.unroute("**/document")
    page.click("#save")
    expect(page.locator("#save")).to_be_disabled()
    assert [point["name"] for point in server.saved] == ["point-1"]


@pytest.mark.parametrize("answer", [lambda route: route.abort(), lambda route: route.fulfill(status=404)])
def test_edits_are_refused_while_the_server_is_stopped_or_has_another_address(visit, answer):
    page = visit(faked.Faked())
    page.mouse.click(*at(page, 20, 24))
    expect(page.locator("#left")).to_have_text(IMPROVING)
    page.route("**/document", answer)
    expect(page.locator("#offline")).to_be_visible()
    page.keyboard.press("Delete")
    page.mouse.click(*at(page, 40, 10))
    expect(page.locator("#message")).to_contain_text("not applied")
    expect(page.locator("#rows .name")).to_have_text(["point-1"])
    page.unroute("**/document")
    expect(page.locator("#offline")).to_be_hidden()
    page.mouse.click(*at(page, 40, 10))
    expect(page.locator("#rows .name")).to_have_count(2)


def test_a_video_that_cannot_be_read_is_explained_as_long_as_it_is_chosen(visit):
    server = faked.Faked()
    server.state = {"stage": "failed", "error": "clip.mp4 is <b>no</b> video."}
    page = visit(server, ready=False)
    expect(page.locator("#busy")).to_have_text("clip.mp4 is <b>no</b> video.")
    expect(page.locator("#busy progress")).to_be_hidden()
    expect(page.locator("#export")).to_be_hidden()


def test_there_is_no_advice_over_a_black_page(visit):
    server = faked.Faked()
    about, server.state = server.state, {"stage": "reading"}
    page = visit(server, ready=False)
    expect(page.locator("#busy")).to_have_text("Reading the video …")
    expect(page.locator("#chosen p")).to_have_text("")
    server.decoded.clear()
    server.state = about
    expect(page.locator("#busy")).to_be_hidden()
    expect(page.locator("#number")).to_have_text("0 / 11")
    expect(page.locator("#chosen p")).to_have_text("")
    server.decoded.set()
    expect(page.locator("#chosen p")).to_contain_text("Click a point")


def test_an_export_shows_that_it_is_being_made(visit):
    server = faked.Faked()
    page = visit(server)
    page.mouse.click(*at(page, 10, 10))
    expect(page.locator("#left")).to_have_text(IMPROVING)
    page.keyboard.press("e")
    expect(page.locator("#note")).to_have_text("Some frames are still a draft. The export waits until they are final.")
    page.click("#export-dialog .main")
    expect(page.locator("#tasks")).to_contain_text("Exporting")
    with page.expect_download() as download:
        server.exporting.set()
    assert download.value.suggested_filename == "clip.csv"
    expect(page.locator("#tasks")).to_be_empty()


def test_a_long_video_is_tracked_where_people_look(visit):
    server = faked.Faked(10_000)
    page = visit(server)
    page.mouse.click(*at(page, 20, 24))
    with page.expect_request(lambda asked: asked.url.endswith("/follow") and asked.post_data_json["t"] == 9999):
        page.keyboard.press("End")
    expect(page.locator("#chosen p")).to_have_text("point-1  20.0, 28.0  visible")
    server.finish(9000, 9999)
    expect(page.locator("#chosen p")).to_have_text("point-1  20.0, 24.0  visible")
