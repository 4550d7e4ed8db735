// Where the shown presets disagree: marks on the picture, and a chart of the number of such tracks per frame.

import { placeOf } from "./player.js";
import { across, fresh, scrub } from "./timeline.js";

const TOLERANCE = 0.01; // of the frame's longer side, up to which two positions agree
const COLOUR = "#ff3b30";

const $ = (id) => document.getElementById(id);

// Tracks never change their ids, so each is indexed once.
const indices = new WeakMap();

const indexOf = (tracks, id) => {
  if (!indices.has(tracks)) indices.set(tracks, new Map(tracks.ids.map((name, n) => [name, n])));
  return indices.get(tracks).get(id);
};

// The places in frame t at which other tracks with the same id disagree with track n: only one of two is visible, or they lie apart.
const disagreeing = (tracks, n, others, t, tolerance) => {
  const [x, y, visible] = placeOf(tracks, n, t);
  if (Number.isNaN(x)) return [];
  return others.flatMap((other) => {
    const k = indexOf(other, tracks.ids[n]);
    if (k === undefined || other === tracks) return [];
    const place = placeOf(other, k, t);
    const differs = visible !== place[2] || (visible && Math.hypot(place[0] - x, place[1] - y) > tolerance);
    return differs && !Number.isNaN(place[0]) ? [place] : [];
  });
};

export class Differences {
  constructor(app) {
    Object.assign(this, { app, wanted: true, compared: [], counts: [], total: 0, worst: 0 });
    this.row = $("disagreement");
    [this.canvas, this.value, this.playhead] = this.row.querySelectorAll("canvas, output, i");
    this.row.querySelector("button").addEventListener("click", () => app.show(this.worst));
    scrub(this.canvas, app);
    new ResizeObserver(() => this.paint()).observe(this.canvas);
  }

  toggle = () => {
    this.wanted = !this.wanted;
    this.app.update();
  };

  get on() {
    return this.wanted && this.app.shown.length > 1;
  }

  get tolerance() {
    return TOLERANCE * Math.max(...this.app.about.size);
  }

  // Call this when other presets may be shown.
  update() {
    const { app, on } = this;
    Object.assign($("differences"), { hidden: app.shown.length < 2, ariaPressed: String(this.wanted) });
    this.row.hidden = !on;
    const compared = on ? app.shown.map((preset) => app.results.get(preset)).filter(Boolean) : [];
    if (compared.length === this.compared.length && compared.every((tracks, k) => tracks === this.compared[k])) return;
    this.compared = compared;
    this.count();
    this.paint();
  }

  // Count the run's tracks on which any two presets disagree, per frame.
  count() {
    const { compared, tolerance } = this;
    const shared = [...new Set(compared.flatMap(({ ids }) => ids))]
      .map((id) => compared.map((tracks) => [tracks, indexOf(tracks, id)]).filter(([, n]) => n !== undefined))
      .filter((found) => found.length > 1);
    const differs = (found, t) => found.slice(1).some(([tracks, n]) => disagreeing(tracks, n, compared, t, tolerance).length);
    this.total = shared.length;
    this.counts = Array.from({ length: this.app.frames.count }, (_, t) => shared.filter((found) => differs(found, t)).length);
    this.worst = this.counts.reduce((best, count, t) => (count > this.counts[best] ? t : best), 0);
  }

  paint() {
    const { canvas: { clientWidth: width, clientHeight: height }, counts } = this;
    if (!width) return;
    const context = Object.assign(fresh(this.canvas), { fillStyle: COLOUR, globalAlpha: 0.8 });
    const most = Math.max(counts[this.worst], 1);
    context.beginPath();
    context.moveTo(across(0, counts.length, width), height);
    counts.forEach((count, t) => context.lineTo(across(t, counts.length, width), height - ((height - 2) * count) / most));
    context.lineTo(across(counts.length - 1, counts.length, width), height);
    context.fill();
  }

  // Call this when another frame is shown.
  tick() {
    const { app: { t, frames }, canvas } = this;
    if (!this.on) return;
    this.value.textContent = this.total ? `${this.counts[t]} of ${this.total}` : "";
    this.playhead.style.left = `${canvas.offsetLeft + across(t, frames.count, canvas.clientWidth)}px`;
  }

  // Circle the tracks of a panel that differ in another. A line leads to the other position; a dashed circle means another visibility.
  draw(context, view, panel, radius) {
    const { app, tolerance } = this;
    if (!this.on) return;
    const onto = ([x, y]) => [x * view.scale + view.x, y * view.scale + view.y];
    const layers = [[app.results.get(panel.preset), this.compared, app.undrawn], [panel.own, app.panels.map(({ own }) => own), new Set()]];
    Object.assign(context, { strokeStyle: COLOUR, lineWidth: 1.5 });
    for (const [tracks, others, without] of layers) {
      tracks?.ids.forEach((id, n) => {
        const places = without.has(id) ? [] : disagreeing(tracks, n, others, app.t, tolerance);
        if (!places.length) return;
        const here = placeOf(tracks, n, app.t);
        const apart = places.filter(([, , visible]) => visible && here[2]);
        context.setLineDash(apart.length ? [] : [2, 4]);
        context.beginPath();
        context.arc(...onto(here), radius + 3.5, 0, 2 * Math.PI);
        for (const place of apart) {
          context.moveTo(...onto(here));
          context.lineTo(...onto(place));
        }
        context.stroke();
      });
    }
    context.setLineDash([]);
  }
}
