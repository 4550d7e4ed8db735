// What is measured in one video: the scale, curves, and a surface. The server computes them whenever tracks change.

import { bytes } from "./player.js";
import { same, tracked } from "./points.js";
import { post } from "./server.js";

const REST = 200; // ms between two requests while tracks improve

const floats = (text) => new Float32Array(bytes(text).buffer);

export class Study {
  // options: those of NAME.measure.yaml, without distances and angles. curves: { ids, what }. plane: { ids, frame, corners, look }.
  // kept: the curves and the surface of the last visit.
  constructor(app, points, kept = null) {
    Object.assign(this, { app, points, options: {}, curves: [], plane: null, restored: kept, foreign: [] });
    Object.assign(this, { values: new WeakMap(), surface: null, smoothing: "" }); // what the server has answered
  }

  // What is saved, as an item of the document.
  items() {
    return [["measure:", { kind: "measure", name: "", options: this.file }]];
  }

  // Show that item instead. Speeds, the surface and curves of presets' tracks belong to this tab alone.
  adopt(items) {
    const file = items[0]?.[1].options ?? {};
    const { distances = [], angles = [], ...options } = file;
    const withIds = (item) => ({ ...item, ids: item.ids.map((name) => this.called(name)?.id ?? name) });
    const { restored } = this;
    if (restored) Object.assign(this, { curves: restored.curves.map(withIds), plane: restored.plane && withIds(restored.plane), restored: null });
    this.options = options;
    this.foreign = [...distances, ...angles].flat().filter((name) => !this.called(name));
    if (same(this.file, file)) return;
    const listed = [...distances.map((ids) => ({ ids, what: "distance" })), ...angles.map((ids) => ({ ids, what: "angle" }))];
    this.curves = [...this.curves.filter(({ ids }) => ids.length === 1 || !ids.every(this.isSaved)), ...listed.map(withIds)];
  }

  // The point of a name, even if it has no position in the open frames.
  called = (name) => this.points.all.find((point) => point.name === name);

  isSaved = (id) => this.foreign.includes(id) || this.points.all.some((point) => point.id === id);

  withNames = (item) => ({ ...item, ids: item.ids.map((id) => this.points.all.find((point) => point.id === id)?.name ?? id) });

  get kept() {
    return { curves: this.curves.map(this.withNames), plane: this.plane && this.withNames(this.plane) };
  }

  // The options with the distances and angles of the tracks that pass a test.
  measure(present) {
    const lists = this.curves.filter(({ ids }) => ids.every(present)).map((curve) => this.withNames(curve).ids);
    const [distances, angles] = [2, 3].map((count) => lists.filter((ids) => ids.length === count));
    return { ...this.options, ...distances.length && { distances }, ...angles.length && { angles } };
  }

  get file() {
    return this.measure(this.isSaved);
  }

  // Those of removed points come back with an undo.
  get shown() {
    return this.curves.filter(({ ids }) => ids.every(this.app.find));
  }

  change(values) {
    Object.assign(this, values);
    this.app.edited();
  }

  // What the server needs to know: the in and out points, the user's points and further tracks, with the preset that each is shown from.
  sent(further = [...this.shown, this.plane].flatMap((item) => item?.ids ?? [])) {
    const { app, points: { list } } = this;
    const ids = [...new Set([...list.map(({ id }) => id), ...further.filter(app.find)])];
    const own = tracked(list, this.points.model);
    const points = ids.map((id, k) => {
      const preset = [...app.results].find(([, tracks]) => tracks === app.find(id)?.tracks)?.[0];
      return { id, places: [], ...own[k], ...preset && { source: [preset, id] } };
    });
    const on = this.plane?.ids.filter(app.find) ?? [];
    const plane = on.length ? this.withNames({ ids: on, frame: this.plane.frame, corners: this.plane.corners }) : null;
    return { first: app.first, last: app.last, points, measure: this.measure((id) => ids.includes(id)), curves: this.shown.map(this.withNames), plane };
  }

  // Call this when anything may have changed.
  async refresh() {
    const { app, shown } = this;
    if (!this.plane) this.surface = null;
    if (this.asking || app.study !== this || !(shown.length || this.plane)) return;
    const sent = this.sent();
    const state = JSON.stringify([sent, app.own.paths.map((path) => path.changes)]);
    if (state === this.asked && (this.refused || (shown.every((curve) => this.values.has(curve)) && !sent.plane === !this.surface))) return;
    Object.assign(this, { asked: state, asking: true, refused: false });
    try {
      const { curves, plane, smoothing, assumed } = await (await post(app.address("/study"), sent)).json();
      curves.forEach(({ value, sd, unit }, k) => this.values.set(shown[k], { value: floats(value), sd: floats(sd), unit }));
      this.surface = plane && Object.fromEntries(Object.entries(plane).map(([name, text]) => [name, floats(text)]));
      Object.assign(this, { smoothing, assumed });
    } catch (error) {
      Object.assign(this, { refused: true, values: new WeakMap(), surface: null });
      app.failed(error);
    }
    app.heard();
    setTimeout(() => Object.assign(this, { asking: false }).refresh(), REST);
  }

  // The corners [x, y] of the surface in frame t; none until they are known.
  corners(t, kind = this.plane?.look === "rigid" ? "rigid" : "pin") {
    return this.plane && this.surface ? [0, 2, 4, 6].map((k) => [...this.surface[kind].subarray(8 * t + k, 8 * t + k + 2)]) : [];
  }

  // How a canvas with this view has to be moved so that the surface stands still, if that is wanted.
  steadying(t, view) {
    if (this.plane?.look !== "still" || !this.surface) return new DOMMatrix();
    const onto = new DOMMatrix([view.scale, 0, 0, view.scale, view.x, view.y]);
    return onto.multiply(new DOMMatrix([...this.surface.motion.subarray(6 * t, 6 * t + 6)]).inverse()).multiply(onto.inverse());
  }

  // What can be dragged in frame t: { xy, move(xy) } for the corners of the surface and the points of the scale.
  handles(t) {
    const [corners, { scale }] = [this.plane?.look === "rigid" ? [] : this.corners(t), this.options];
    return [
      ...corners.map((xy, k) => ({ xy, move: (to) => this.change({ plane: { ...this.plane, frame: t, corners: corners.with(k, to) } }) })),
      ...(scale?.points ?? []).map((xy, k) => ({
        xy, move: (to) => this.set({ ...this.options, scale: { ...scale, points: scale.points.with(k, to) } }).catch(this.app.failed),
      })),
    ];
  }

  // Take other options if the server finds them possible.
  async set(options) {
    await post(this.app.address("/study"), { points: [], measure: options });
    this.change({ options });
  }
}
