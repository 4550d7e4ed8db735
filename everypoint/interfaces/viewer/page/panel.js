// One canvas with the video and the tracks of one preset. All panels show the same part of the frame.

import { Images } from "./images.js";
import { drawMagnifier } from "./magnifier.js";
import { drawMarks } from "./marks.js";
import { drawNames, onScreen, radiusOf } from "./names.js";
import { drawTracks, nearest, placeOf } from "./player.js";

const MOST = 64; // canvas pixels per pixel of the video
const FINE = 6; // from this scale on single pixels have sharp edges
const MANY = 12; // from this number of points on they get smaller with the picture
const HOLD = 300; // ms after which a press places a point under the magnifier
const SLOW = 4; // times as far as the point moves the pointer then
const STILL = 4; // px that a hand may move during a click
const NUDGE = 2; // the same for a mouse or a pen on a point, which people move by small amounts

// What all panels show: the middle of the view in pixels of the video, and the zoom; 1 shows the whole frame.
export class Camera {
  constructor([height, width]) {
    Object.assign(this, { height, width, zoom: 1, x: width / 2, y: height / 2 });
  }

  view(canvas) {
    const fit = Math.min(canvas.clientWidth / this.width, canvas.clientHeight / this.height);
    const scale = fit * this.zoom;
    return { scale, fit, x: canvas.clientWidth / 2 - this.x * scale, y: canvas.clientHeight / 2 - this.y * scale };
  }

  // Zoom so that the point (x, y) of the canvas stays on the same pixel.
  zoomAt(canvas, factor, x = canvas.clientWidth / 2, y = canvas.clientHeight / 2) {
    const before = this.view(canvas);
    this.zoom = Math.min(Math.max(this.zoom * factor, 1), MOST / before.fit);
    const after = this.view(canvas);
    this.move((x - before.x) / before.scale - (x - after.x) / after.scale, (y - before.y) / before.scale - (y - after.y) / after.scale);
  }

  // Whether a position lies in the frame. An unknown one does not.
  contains(x, y) {
    return x >= 0 && x <= this.width && y >= 0 && y <= this.height;
  }

  // Put the middle on a position, if that is known. It may then lie too near the edge until the next move.
  centre(x, y) {
    if (Number.isFinite(x + y)) Object.assign(this, { x, y });
  }

  // Move the middle, but not so far that the view leaves the frame.
  move(dx, dy) {
    const within = (value, size) => Math.min(Math.max(value, size / 2 / this.zoom), size - size / 2 / this.zoom);
    this.x = within(this.x + dx, this.width);
    this.y = within(this.y + dy, this.height);
  }
}

export class Panel {
  // app has the state that is drawn, and is told what the user does; see main.js.
  constructor(app, preset) {
    Object.assign(this, { app, preset, model: app.modelOf(preset) });
    this.element = document.createElement("figure");
    this.canvas = document.createElement("canvas");
    this.caption = document.createElement("figcaption");
    this.canvas.setAttribute("aria-label", preset ? `Video with the tracks of ${preset}` : "Video");
    this.canvas.role = "img";
    this.element.append(this.canvas, this.caption);
    this.pointers = new Map(); // pressed ones: id -> [x, y]
    this.press = null; // what the pressed pointer does
    const { canvas } = this;
    canvas.addEventListener("pointerdown", (event) => this.down(event));
    canvas.addEventListener("pointermove", (event) => this.move(event));
    canvas.addEventListener("pointerup", (event) => this.up(event));
    canvas.addEventListener("pointercancel", (event) => this.cancel(event));
    canvas.addEventListener("wheel", (event) => {
      event.preventDefault();
      app.camera.zoomAt(canvas, Math.exp(-event.deltaY * (event.ctrlKey ? 0.01 : 0.002)), event.offsetX, event.offsetY);
      app.draw();
    }, { passive: false });
  }

  // ---------------------------------------------------------------------------------------------- pointers

  // The user's points as this panel's method tracks them.
  get own() {
    return this.app.owns.get(this.model);
  }

  // The pictures of its dense motion, if they are shown.
  get colours() {
    return this.app.dense.get(this.model);
  }

  // The pictures of this preset's pseudo-depth, if it has one and they are shown.
  get depths() {
    const { app, preset } = this;
    if (!app.depth || !app.about.depths?.includes(preset)) return null;
    const address = app.address(`/results/${encodeURIComponent(preset)}/depth`);
    const refused = (error) => {
      app.showDepth(false);
      app.failed(error);
    };
    return this.depthFrames ??= new Images(app.frames.count, (t) => `${address}/${t}.png`, app.draw, refused);
  }

  // Where the pointer is on the canvas, if the picture were not stabilised.
  at(event) {
    const { study, t, camera } = this.app;
    const { x, y } = study.steadying(t, camera.view(this.canvas)).inverse().transformPoint({ x: event.offsetX, y: event.offsetY });
    return [x, y];
  }

  // The position in pixels of the video, which may lie outside the frame.
  position([x, y]) {
    const view = this.app.camera.view(this.canvas);
    return [(x - view.x) / view.scale, (y - view.y) / view.scale];
  }

  // The nearest such position inside the frame.
  pixel(at) {
    const { width, height } = this.app.camera;
    return this.position(at).map((value, axis) => Math.min(Math.max(value, 0), axis ? height : width));
  }

  inside(at) {
    return this.app.camera.contains(...this.position(at));
  }

  // What is under a position of the canvas: a handle, else a track of the user, else one of the preset.
  // With among, only the tracks of these ids count.
  hit(at, touch, among = null) {
    const { app } = this;
    const [x, y] = this.position(at);
    const reach = (touch ? 18 : 9) / app.camera.view(this.canvas).scale;
    if (app.asked) return null;
    const handle = (app.part?.handles ?? app.study.handles(app.t)).find(({ xy }) => Math.hypot(xy[0] - x, xy[1] - y) < reach);
    if (handle) return handle;
    if (app.part) return app.paint.under([x, y]);
    for (const [tracks, without] of [[this.own, undefined], [app.results.get(this.preset), app.undrawn]]) {
      const skipped = { has: (id) => without?.has(id) || (among && !among.has(id)) };
      const n = tracks ? nearest(tracks, app.t, x, y, reach, skipped) : -1;
      if (n >= 0) return { tracks, n, id: tracks.ids[n], xy: placeOf(tracks, n, app.t) };
    }
    return null;
  }

  down(event) {
    const at = this.at(event);
    this.canvas.setPointerCapture(event.pointerId);
    this.pointers.set(event.pointerId, at);
    if (this.pointers.size > 1) {
      this.press?.found?.drag?.(null);
      this.press = { kind: "pinch" };
      return;
    }
    const touch = event.pointerType === "touch";
    const closest = event.button === 0 ? this.hit(at, touch) : null;
    const found = (closest?.tracks && this.hit(at, touch, this.app.marked)) || closest; // a drag moves a chosen track, a click chooses the closest
    const box = event.button === 0 && (event.shiftKey || this.app.boxing);
    this.press = { kind: box ? "box" : found?.tracks || found?.move ? "point" : "pan", button: event.button, found, closest, from: at, to: at, moved: false };
    const { press } = this;
    if (event.button === 0) setTimeout(() => this.hold(press), HOLD);
  }

  hold(press) {
    if (this.press !== press) return;
    press.slow = true; // only now are the exact pixels worth decoding
    if (press.kind === "pan" && !press.found && !press.moved && this.inside(press.from)) Object.assign(press, { kind: "place", moved: true });
    this.app.draw();
  }

  move(event) {
    const at = this.at(event);
    const { app, press } = this;
    if (!press) {
      this.canvas.classList.toggle("over", !app.boxing && !event.shiftKey && this.hit(at, false) !== null);
      return;
    }
    const last = this.pointers.get(event.pointerId);
    if (!last) return;
    if (press.kind === "pinch") this.pinch(event.pointerId, last, at);
    const still = press.kind === "point" && event.pointerType !== "touch" ? NUDGE : STILL;
    press.moved ||= press.kind !== "pinch" && Math.hypot(at[0] - press.from[0], at[1] - press.from[1]) > still;
    press.to = at;
    if (press.kind === "point" && press.moved) press.found.drag?.(this.dragged(press));
    if (press.kind === "pan" && press.moved) {
      const { scale } = app.camera.view(this.canvas);
      app.camera.move((last[0] - at[0]) / scale, (last[1] - at[1]) / scale);
    }
    this.pointers.set(event.pointerId, at);
    app.draw();
  }

  // Two fingers: the pixels under them stay under them.
  pinch(id, last, at) {
    const other = [...this.pointers].find(([key]) => key !== id)?.[1];
    if (!other) return;
    const { camera } = this.app;
    const apart = ([x, y]) => Math.max(Math.hypot(x - other[0], y - other[1]), 1);
    camera.zoomAt(this.canvas, apart(at) / apart(last), (at[0] + other[0]) / 2, (at[1] + other[1]) / 2);
    const { scale } = camera.view(this.canvas);
    camera.move((last[0] - at[0]) / 2 / scale, (last[1] - at[1]) / 2 / scale);
  }

  up(event) {
    const { press, app } = this;
    this.cancel(event);
    if (!press || press.button !== 0) return;
    if (app.under !== this.preset) Object.assign(app, { under: this.preset, preset: this.preset }).update();
    const [from, to] = [this.pixel(press.from), this.pixel(press.to)];
    if (press.found?.press && !press.moved) press.found.press();
    else if (press.found?.move && press.kind === "point") {
      if (press.moved) press.found.move(this.dragged(press));
    } else if (!press.moved) {
      if (press.found) app.choose(press.closest.id, event.ctrlKey || event.metaKey, this.preset);
      else if (this.inside(press.to)) app.click(...to, event.altKey);
    } else if (press.kind === "box") app.grid(from, to);
    else if (press.kind === "point") app.drag(press.found, ...this.dragged(press));
    else if (press.kind === "place") app.click(...this.dragged(press), event.altKey);
  }

  cancel(event) {
    this.press?.found?.drag?.(null);
    this.pointers.delete(event.pointerId);
    if (!this.pointers.size) this.press = null;
    this.app.draw();
  }

  // End what the pressed pointer does, without an effect. Returns whether one was pressed.
  abort() {
    const pressed = this.press !== null;
    for (const pointerId of [...this.pointers.keys()]) this.cancel({ pointerId });
    return pressed;
  }

  // Where a dragged point is now: it keeps its distance from the pointer. A new one follows it slowly.
  dragged({ found, from, to }) {
    if (!found) return this.pixel(from.map((start, axis) => start + (to[axis] - start) / SLOW));
    const [x, y] = found.xy;
    const view = this.app.camera.view(this.canvas);
    return this.pixel([x * view.scale + view.x + to[0] - from[0], y * view.scale + view.y + to[1] - from[1]]);
  }

  // ------------------------------------------------------------------------------------------------ drawing

  draw() {
    const { app, canvas } = this;
    const dots = devicePixelRatio;
    const [width, height] = [Math.round(canvas.clientWidth * dots), Math.round(canvas.clientHeight * dots)];
    if (canvas.width !== width || canvas.height !== height) Object.assign(canvas, { width, height });
    const context = canvas.getContext("2d");
    const view = app.camera.view(canvas);
    context.setTransform(dots, 0, 0, dots, 0, 0);
    context.clearRect(0, 0, canvas.clientWidth, canvas.clientHeight);
    context.setTransform(context.getTransform().multiply(app.study.steadying(app.t, view)));
    context.imageSmoothingEnabled = view.scale * dots < FINE;
    const placing = this.press?.moved && !this.press.found?.coarse && ["point", "place"].includes(this.press.kind);
    const picture = app.picture((placing && this.press.slow) || app.camera.zoom > 1 || view.scale * dots >= FINE);
    const frame = [view.x, view.y, app.camera.width * view.scale, app.camera.height * view.scale];
    if (picture) context.drawImage(picture, ...frame);
    for (const [layer, strength] of [[this.depths?.at(app.t), 0.8], [this.colours?.at(app.t), 0.62]]) {
      context.globalAlpha = strength;
      if (layer) context.drawImage(layer, ...frame);
    }
    context.globalAlpha = 1;
    app.paint.paint(context, view, frame);
    app.objects.paint(context, view, frame);
    const shown = onScreen(app, view, this.own);
    const own = radiusOf(shown, app.own.count < MANY ? 5.5 : Math.min(Math.max(frame[2] / 110, 2.5), 5.5));
    drawMarks(context, app, view, own, this.own);
    const results = app.results.get(this.preset);
    const radius = (tracks) => Math.min(Math.max(0.16 * Math.sqrt(frame[2] * frame[3] / Math.max(tracks.count, 1)), 2.2), 5);
    const look = { trail: app.study.plane?.look === "still" ? 0 : app.trail, chosen: app.marked };
    if (results) drawTracks(context, results, app.t, view, { ...look, radius: radius(results), without: app.undrawn });
    drawTracks(context, this.own, app.t, view, { ...look, others: 1, radius: own });
    app.differences.draw(context, view, this, results ? radius(results) : own);
    drawNames(context, shown, own);
    for (const tracks of [results, this.own]) if (tracks) this.drawTruth(context, view, tracks);
    if (this.press?.moved && !this.press.found?.drag) this.drawPress(context, view);
    for (const point of app.points.own) if (!app.points.path(point, this.model).have) this.drawWaiting(context, view, point);
    if (placing && picture) drawMagnifier(context, picture, app.camera, view, this.dragged(this.press));
  }

  // A cross where the chosen tracks should be, and a line from where they are.
  drawTruth(context, view, tracks) {
    const { truth, t, marked } = this.app;
    if (!truth) return;
    context.strokeStyle = "#fff";
    context.lineWidth = 1.5;
    tracks.ids.forEach((id, n) => {
      if (!marked.has(id) || tracks.truth[n] < 0) return;
      const [x, y, visible] = placeOf(truth, tracks.truth[n], t);
      if (!visible) return;
      const [tx, ty] = [x * view.scale + view.x, y * view.scale + view.y];
      const [px, py] = placeOf(tracks, n, t);
      context.beginPath();
      for (const [a, b, c, d] of [[-6, 0, 6, 0], [0, -6, 0, 6]]) {
        context.moveTo(tx + a, ty + b);
        context.lineTo(tx + c, ty + d);
      }
      context.moveTo(tx, ty);
      context.lineTo(px * view.scale + view.x, py * view.scale + view.y);
      context.stroke();
    });
  }

  // The box, or the new place of the dragged point.
  drawPress(context, view) {
    const { kind, from, to, found } = this.press;
    context.strokeStyle = "#fff";
    context.lineWidth = 1.5;
    context.beginPath();
    if (kind === "box") context.rect(...from, to[0] - from[0], to[1] - from[1]);
    if (kind === "point") {
      const [[x, y], [px, py]] = [this.dragged(this.press), found.xy];
      context.moveTo(px * view.scale + view.x, py * view.scale + view.y);
      context.lineTo(x * view.scale + view.x, y * view.scale + view.y);
      context.moveTo(x * view.scale + view.x + 8, y * view.scale + view.y);
      context.arc(x * view.scale + view.x, y * view.scale + view.y, 8, 0, 2 * Math.PI);
    }
    context.stroke();
  }

  // A ring where a point is being tracked.
  drawWaiting(context, view, { places, colour }) {
    const place = places.findLast((other) => other.t === this.app.t && other.x !== null);
    if (!place) return;
    context.strokeStyle = colour;
    context.lineWidth = 2;
    context.setLineDash([4, 4]);
    context.beginPath();
    context.arc(place.x * view.scale + view.x, place.y * view.scale + view.y, 10, 0, 2 * Math.PI);
    context.stroke();
    context.setLineDash([]);
  }
}
