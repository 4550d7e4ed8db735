// The Paint tool: each layer is an image that is placed by its corners in one frame, and the server carries it through the video.

import { Images } from "./images.js";
import { Listed } from "./listed.js";
import { unique } from "./points.js";
import { get, post, send } from "./server.js";

const SIDE = 4096; // px of an image at most; larger ones are shrunk
const CELLS = 10; // along a side of the preview, each of which is drawn without perspective
const HELD = 60; // layers
const COLOURS = ["#f78fd0", "#6fd6e8", "#c3a6ff", "#a8e07a"]; // of rows

const $ = (id) => document.getElementById(id);

// The homography from the unit square to four corners (Heckbert, 1989).
const onto = ([[x0, y0], [x1, y1], [x2, y2], [x3, y3]]) => {
  const [sx, sy, area] = [x0 - x1 + x2 - x3, y0 - y1 + y2 - y3, (x1 - x2) * (y3 - y2) - (x3 - x2) * (y1 - y2)];
  const [g, h] = [(sx * (y3 - y2) - sy * (x3 - x2)) / area, (sy * (x1 - x2) - sx * (y1 - y2)) / area];
  return (u, v) => [[x0, x1, x3], [y0, y1, y3]].map(([a, b, c]) => ((b - a + g * b) * u + (c - a + h * c) * v + a) / (g * u + h * v + 1));
};

// Twice the signed area between each side of a shape and a position. Inside, all have one sign.
const areas = (corners, [x, y]) => corners.map(([a, b], k) => (a - x) * (corners[(k + 1) % 4][1] - y) - (b - y) * (corners[(k + 1) % 4][0] - x));

const drawBetween = (context, image, corners) => {
  const at = onto(corners);
  for (let k = 0; k < CELLS ** 2; k += 1) {
    const [u, v, side] = [(k % CELLS) / CELLS, Math.floor(k / CELLS) / CELLS, 1.05 / CELLS]; // they overlap, or seams would show
    const [[x, y], [a, b], [c, d]] = [at(u, v), at(u + side, v), at(u, v + side)];
    context.save();
    context.transform(a - x, b - y, c - x, d - y, x, y);
    context.drawImage(image, u * image.width, v * image.height, side * image.width, side * image.height, 0, 0, 1, 1);
    context.restore();
  }
};

// A file as a PNG of a limited size, and the size that it had.
const asPng = async (file) => {
  const bitmap = await createImageBitmap(file).catch(() => { throw new Error(`${file.name} is not an image; drop a PNG.`); });
  const shrink = Math.min(1, SIDE / Math.max(bitmap.width, bitmap.height));
  const canvas = new OffscreenCanvas(Math.ceil(bitmap.width * shrink), Math.ceil(bitmap.height * shrink));
  canvas.getContext("2d").drawImage(bitmap, 0, 0, canvas.width, canvas.height);
  return [await canvas.convertToBlob(), bitmap];
};

export class Paint extends Listed {
  constructor(app, actions) {
    super(app, actions, "paint");
    this.buttons = {
      paint: () => this.toggle(),
      "paint-new": () => $("paint-file").click(),
      "paint-follow": () => this.follow(),
      "paint-frame": () => app.show(this.row.t),
      "paint-shading": () => this.change({ shading: !this.options.shading }),
    };
    $("paint-warp").addEventListener("change", ({ target }) => {
      this.change({ warp: target.value });
      target.blur();
    });
    $("paint-file").addEventListener("change", ({ target }) => this.open(target.files[0]).catch(app.failed).finally(() => { target.value = ""; }));
    addEventListener("dragover", (event) => event.preventDefault());
    addEventListener("drop", (event) => {
      if (!event.dataTransfer.files.length) return;
      event.preventDefault();
      const panel = app.panels.find(({ canvas }) => canvas === event.target);
      this.open(event.dataTransfer.files[0], panel?.pixel(panel.at(event))).catch(app.failed);
    });
  }

  clear(hidden) {
    super.clear(hidden);
    Object.assign(this, { pictures: new Map(), colours: new Map(), results: new Map(), defaults: null, dragged: null, awaited: false });
  }

  // Only a layer with a placement can be chosen or exported.
  get row() {
    return super.row?.stored ? undefined : super.row;
  }

  get exportable() {
    return this.visible.filter(({ stored }) => !stored);
  }

  toggle() {
    if (this.on) this.app.use("point");
    else this.choose((this.row ?? this.rows.at(-1))?.key ?? null);
    if (this.on && !this.row) $("paint-file").click();
  }

  // Call this when layers or their results have changed. Those of frames that are not in use have no row.
  update() {
    const { app, state } = this;
    const address = app.address("/paint");
    const imagesOf = (id) => this.results.get(id) ?? new Images(app.frames.count, (t) => `${address}/${t}.png?result=${id}`, app.draw, app.refused, HELD);
    const stored = (state?.stored ?? []).map(({ id, present }, k) => ({
      key: `paint:stored ${k}`, name: `Paint ${k + 1}`, colour: COLOURS[k % COLOURS.length], marks: [], id, images: imagesOf(id), present, final: true, fixed: true, stored: true,
    }));
    const placed = [...this.entries].filter(([, { frame }]) => app.frameOf(frame) !== null).map(([key, item]) => {
      const t = app.frameOf(item.frame);
      const { id, present = [], final = false } = state?.rows[key] ?? {};
      const images = id && imagesOf(id);
      if (!this.pictures.has(item.image)) this.pictures.set(item.image, Object.assign(new Image(), { onload: app.draw, src: `${address}/images/${item.image}` }));
      if (!this.colours.has(key)) this.colours.set(key, COLOURS[this.colours.size % COLOURS.length]);
      return { key, item, name: item.name, colour: this.colours.get(key), t, marks: [{ t, visible: true }], id, images, present, final };
    });
    this.rows = [...stored, ...placed];
    this.results = new Map(this.rows.map(({ id, images }) => [id, images]));
    if (this.on && !this.defaults) {
      const defaults = this.defaults = {};
      get(`${address}/options`).then((options) => Object.assign(defaults, options)).then(app.draw, app.failed);
    }
    if (!this.awaited || state.busy) return;
    this.awaited = false;
    if (this.on && !this.dragged && this.rows.every(({ final }) => final)) app.play(true);
  }

  // Those of the chosen layer. What it does not set is as in the run.
  get options() {
    return { ...this.defaults, ...this.row?.item };
  }

  // After any change, a layer must be followed again.
  change(values, key = this.chosen) {
    delete this.state.rows[key];
    if (this.entries.has(key)) this.put(key, { ...this.entries.get(key), ...values });
  }

  remove(key) {
    this.put(key, null);
  }

  // Add a file's image around a place of this frame. One of the video's size lies on all of it.
  async open(file, place) {
    const { app, app: { points } } = this;
    if (!file || !app.frames) return;
    app.play(false);
    const frame = app.number();
    const [png, size] = await asPng(file);
    const image = await (await send(app.address("/paint/images"), png)).json();
    if (app.points !== points) return; // another video was opened
    const [height, width] = app.about.size;
    const whole = size.width === width && size.height === height;
    const half = whole ? 0.5 : Math.min(1, width / 3 / size.width, height / 3 / size.height) / 2;
    const [x, y] = !whole && place || [width / 2, height / 2];
    const corners = [[-1, -1], [1, -1], [1, 1], [-1, 1]].map(([a, b]) => [x + a * half * size.width, y + b * half * size.height]);
    const stem = file.name.replace(/\.\w+$/, "").slice(0, 80) || "paint";
    let name = stem;
    for (let n = 2; this.taken(name); n += 1) name = `${stem} (${n})`;
    const key = `paint:${unique()}`;
    this.put(key, { name, image, frame, corners });
    this.choose(key);
  }

  async follow() {
    const { app } = this;
    await app.document.during(() => post(app.address("/paint/follow")));
    await app.document.exchange({});
    this.awaited = true;
    app.update();
  }

  // ------------------------------------------------------------------------------------------------- dragging

  // The layers that can be moved in this frame.
  get movable() {
    return this.on && !this.app.playing ? this.visible.filter(({ t }) => t === this.app.t) : [];
  }

  cornersOf({ key, item }) {
    return this.dragged?.key === key ? this.dragged.corners : item.corners;
  }

  // moved(to) gives the corners. They follow the pointer, and become one edit when it is released.
  handle(key, xy, moved) {
    return {
      xy,
      press: () => this.choose(key),
      drag: (to) => { this.dragged = to && { key, corners: moved(to) }; },
      move: (to) => {
        this.chosen = key;
        this.change({ corners: moved(to).map((corner) => corner.map((value) => Number(value.toFixed(2)))) }, key);
      },
    };
  }

  // The corners of the chosen layer, and its right edge, which turns and scales it.
  get handles() {
    const { row } = this;
    if (!this.movable.includes(row)) return [];
    const corners = this.cornersOf(row);
    const [[x, y], edge] = [onto(corners)(0.5, 0.5), onto(corners)(1, 0.5)];
    const turned = ([a, b]) => {
      const [u, v] = [edge[0] - x, edge[1] - y];
      const [cos, sin] = [(a - x) * u + (b - y) * v, (b - y) * u - (a - x) * v].map((value) => value / (u * u + v * v));
      return corners.map(([p, q]) => [x + cos * (p - x) - sin * (q - y), y + sin * (p - x) + cos * (q - y)]);
    };
    return [...corners.map((xy, k) => this.handle(row.key, xy, (to) => corners.with(k, to))), this.handle(row.key, edge, turned)];
  }

  // The layer at a position, as a handle that moves it. The smallest wins, so that none is out of reach.
  under([x, y]) {
    const size = ({ item }) => Math.abs(areas(item.corners, [x, y]).reduce((sum, area) => sum + area));
    const hit = this.movable.filter(({ item }) => new Set(areas(item.corners, [x, y]).map(Math.sign)).size === 1);
    const [row] = hit.reverse().sort((a, b) => Math.round(size(a) - size(b)));
    return row ? { ...this.handle(row.key, [x, y], ([a, b]) => row.item.corners.map(([p, q]) => [p + a - x, q + b - y])), coarse: true } : null;
  }

  // -------------------------------------------------------------------------------------------------- drawing

  get hint() {
    const { row } = this;
    if (!row) return "Drop an image on the video.";
    return this.movable.includes(row) ? "Drag the image or a corner. The right edge turns and scales." : `${row.name} is placed in frame ${row.item.frame}.`;
  }

  paint(context, view, frame) {
    const { app } = this;
    const shown = ([x, y]) => [x * view.scale + view.x, y * view.scale + view.y];
    for (const row of this.visible) {
      const layer = this.dragged?.key !== row.key && row.images?.at(app.t);
      const picture = this.pictures.get(row.item?.image);
      if (layer) context.drawImage(layer, ...frame);
      else if (row.t === app.t && picture.naturalWidth) drawBetween(context, picture, this.cornersOf(row).map(shown));
    }
    Object.assign(context, { strokeStyle: "#fff", fillStyle: "#0c0e11", lineWidth: 1.5 });
    for (const { xy } of this.handles) {
      context.beginPath();
      context.arc(...shown(xy), 5, 0, 2 * Math.PI);
      context.fill();
      context.stroke();
    }
  }

  draw() {
    const { app, on, row, state, options } = this;
    $("paint-tools").hidden = !on;
    if (!on) return;
    Object.assign($("paint-shading"), { hidden: !row, disabled: !("shading" in options), ariaPressed: String(Boolean(options.shading)) });
    $("paint-warp").hidden = !row;
    if (document.activeElement !== $("paint-warp")) $("paint-warp").value = options.warp ?? "auto";
    $("paint-frame").hidden = !row || app.playing || row.t === app.t;
    Object.assign($("paint-follow"), { hidden: this.rows.every(({ final }) => final), disabled: state.busy, textContent: state.fitted ? "Follow" : "Fit a model and follow" });
  }
}
