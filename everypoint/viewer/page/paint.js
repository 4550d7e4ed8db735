// The Paint tool: an image is dropped on a frame and placed by its corners, and the server carries it through the video.

import { Frames } from "./player.js";
import { get, post, send } from "./server.js";

const POLL = 500; // ms between two looks at the progress
const SIDE = 4096; // px of an image at most; larger ones are shrunk
const CELLS = 10; // along a side of the preview, each of which is drawn without perspective
const HELD = 60; // layers

const $ = (id) => document.getElementById(id);

// The homography from the unit square to four corners (Heckbert, 1989).
const onto = ([[x0, y0], [x1, y1], [x2, y2], [x3, y3]]) => {
  const [sx, sy, area] = [x0 - x1 + x2 - x3, y0 - y1 + y2 - y3, (x1 - x2) * (y3 - y2) - (x3 - x2) * (y1 - y2)];
  const [g, h] = [(sx * (y3 - y2) - sy * (x3 - x2)) / area, (sy * (x1 - x2) - sx * (y1 - y2)) / area];
  return (u, v) => [[x0, x1, x3], [y0, y1, y3]].map(([a, b, c]) => ((b - a + g * b) * u + (c - a + h * c) * v + a) / (g * u + h * v + 1));
};

export class Paint {
  constructor(app, actions) {
    Object.assign(this, { app, actions, shading: true });
    this.clear();
    const take = (kind) => () => actions.download(actions.wait("Exporting the paint …", post(app.address(`/paint/${kind}`))));
    this.buttons = {
      paint: () => (this.image ? this.toggle() : $("paint-file").click()), "paint-follow": () => this.follow(),
      "paint-shading": () => this.change({ shading: !this.shading }), "paint-remove": () => this.change({ image: null, on: false }),
      "paint-layers": take("layers"), "paint-video": take("video"),
    };
    $("paint-warp").addEventListener("change", ({ target }) => this.change() ?? target.blur());
    $("paint-file").addEventListener("change", ({ target }) => this.open(target.files[0]).catch(app.failed).finally(() => { target.value = ""; }));
    addEventListener("dragover", (event) => event.preventDefault());
    addEventListener("drop", (event) => {
      if (!event.dataTransfer.files.length) return;
      event.preventDefault();
      const panel = app.panels.find(({ canvas }) => canvas === event.target);
      this.open(event.dataTransfer.files[0], panel?.pixel(panel.at(event))).catch(app.failed);
    });
  }

  // Forget the video that was shown.
  clear() {
    Object.assign(this, { on: false, image: null, images: null, state: null, asked: null });
  }

  // After any change, the paint must be followed again.
  change(values) {
    Object.assign(this, { images: null, asked: null }, values);
    this.app.update();
  }

  toggle(on = !this.on) {
    this.on = on;
    if (on) Object.assign(this.app, { marked: new Set() }).objects.toggle(false);
    this.app.update();
  }

  // Put a file's image around a place of this frame. One of the video's size lies on all of it.
  async open(file, place) {
    const { app, app: { video } } = this;
    if (!file || !app.frames) return;
    const bitmap = await createImageBitmap(file).catch(() => { throw new Error(`${file.name} is not an image; drop a PNG.`); });
    const [[height, width], shrink] = [app.about.size, Math.min(1, SIDE / Math.max(bitmap.width, bitmap.height))];
    const image = new OffscreenCanvas(Math.ceil(bitmap.width * shrink), Math.ceil(bitmap.height * shrink));
    image.getContext("2d").drawImage(bitmap, 0, 0, image.width, image.height);
    const whole = bitmap.width === width && bitmap.height === height;
    const half = whole ? 0.5 : Math.min(1, width / 3 / bitmap.width, height / 3 / bitmap.height) / 2;
    const [x, y] = !whole && place || [width / 2, height / 2];
    app.play(false);
    this.change({ image, t: app.t, corners: [[-1, -1], [1, -1], [1, 1], [-1, 1]].map(([a, b]) => [x + a * half * bitmap.width, y + b * half * bitmap.height]) });
    this.toggle(true);
    const state = await get(app.address("/paint"));
    if (video === app.video) this.state = state;
    app.draw();
  }

  // What can be dragged: the corners, the middle, and the right edge, which turns and scales the image.
  get handles() {
    if (!this.on || this.t !== this.app.t) return [];
    const { corners } = this;
    const [[x, y], edge] = [onto(corners)(0.5, 0.5), onto(corners)(1, 0.5)];
    const turned = ([a, b]) => {
      const [u, v] = [edge[0] - x, edge[1] - y];
      const [cos, sin] = [(a - x) * u + (b - y) * v, (b - y) * u - (a - x) * v].map((value) => value / (u * u + v * v));
      return corners.map(([p, q]) => [x + cos * (p - x) - sin * (q - y), y + sin * (p - x) + cos * (q - y)]);
    };
    return [
      ...corners.map((xy, k) => [xy, (to) => corners.with(k, to)]), [[x, y], ([a, b]) => corners.map(([p, q]) => [p + a - x, q + b - y])], [edge, turned],
    ].map(([xy, moved]) => ({ xy, live: true, move: (to) => this.change({ corners: moved(to) }) }));
  }

  async follow() {
    const { app, image, t, corners, shading } = this;
    const [asked, address] = [Date.now(), app.address("/paint")];
    const options = new URLSearchParams({ options: JSON.stringify({ t, corners, shading, width: image.width, warp: $("paint-warp").value }) });
    this.change({ asked });
    try {
      let state = await (await send(`${address}?${options}`, new Blob([image.getContext("2d").getImageData(0, 0, image.width, image.height).data]))).json();
      for (; this.asked === asked; state = await get(address)) {
        this.state = state;
        if (state.error) throw new Error(state.error);
        if (state.ready) {
          this.change({ images: new Frames(app.frames.count, (s) => `${address}/${s}.png?version=${asked}`, app.draw, HELD) });
          app.play(true);
          return;
        }
        app.draw();
        await new Promise((done) => { setTimeout(done, POLL); });
      }
    } finally {
      if (this.asked === asked) this.change();
    }
  }

  get hint() {
    const { app, state } = this;
    if (this.asked) return `${state?.fitted ? "Following the paint" : "Fitting a motion model, which takes minutes. This step"}: ${Math.floor(100 * (state?.done ?? 0))} %`;
    return this.t === app.t && !app.playing ? "Drag the middle or a corner. The right edge turns and scales." : `The paint is placed in frame ${app.number(this.t)}.`;
  }

  paint(context, view, frame) {
    const { app, image } = this;
    const [layer, shown] = [this.images?.at(app.t), ([x, y]) => [x * view.scale + view.x, y * view.scale + view.y]];
    if (layer) context.drawImage(layer, ...frame);
    if (!image || this.t !== app.t || app.playing) return;
    const at = onto(this.corners.map(shown));
    for (let k = 0; k < CELLS ** 2 && !layer; k += 1) {
      const [u, v, side] = [(k % CELLS) / CELLS, Math.floor(k / CELLS) / CELLS, 1.05 / CELLS]; // they overlap, or seams would show
      const [[x, y], [a, b], [c, d]] = [at(u, v), at(u + side, v), at(u, v + side)];
      context.save();
      context.transform(a - x, b - y, c - x, d - y, x, y);
      context.drawImage(image, u * image.width, v * image.height, side * image.width, side * image.height, 0, 0, 1, 1);
      context.restore();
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
    $("paint").setAttribute("aria-pressed", String(this.on));
    $("paint-shading").setAttribute("aria-pressed", String(this.shading));
    $("paint-tools").hidden = !this.on;
    Object.assign($("paint-follow"), { hidden: Boolean(this.images), disabled: Boolean(this.asked), textContent: this.state?.fitted === false ? "Fit a model and follow" : "Follow" });
    $("paint-layers").hidden = $("paint-video").hidden = !this.images;
  }
}
