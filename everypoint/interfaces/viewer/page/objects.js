// The Object tool: clicks and boxes mark an object, and the server follows its mask through the video.

import { Images } from "./images.js";
import { Listed } from "./listed.js";
import { same, unique } from "./points.js";
import { get, post } from "./server.js";

const REST = 300; // ms on a frame before the server prepares it for a click
const HELD = 60; // images of masks
const SQUARE_PX = 10; // of the checkerboard
const BLANK = { x: 0, y: 0, inside: true, x2: null, y2: null, answer: 1, ends: false, segmentation: "" };

const $ = (id) => document.getElementById(id);

const checkerboard = (context) => {
  const tile = new OffscreenCanvas(2 * SQUARE_PX, 2 * SQUARE_PX).getContext("2d");
  Object.assign(tile, { fillStyle: "#999" }).fillRect(0, 0, 2 * SQUARE_PX, 2 * SQUARE_PX);
  for (const at of [0, SQUARE_PX]) Object.assign(tile, { fillStyle: "#ccc" }).fillRect(at, at, SQUARE_PX, SQUARE_PX);
  return context.createPattern(tile.canvas, "repeat");
};

export class Objects extends Listed {
  constructor(app, actions) {
    super(app, actions, "object");
    const choice = (answer) => [`answer-${answer}`, () => this.change(this.marks.map((mark) => (this.here.includes(mark) ? { ...mark, answer } : mark)), app.t)];
    this.buttons = {
      object: () => this.toggle(),
      cutout: this.preview,
      "object-new": () => this.choose(null),
      "object-exclude": () => this.set({ excluding: !this.excluding }),
      "object-unmark": this.unmark,
      "object-end": this.end,
      "object-follow": () => app.document.during(() => post(app.address("/objects/follow"))),
      "object-fill": this.fill,
      ...Object.fromEntries([1, 2, 3].map(choice)),
    };
  }

  clear(hidden) {
    super.clear(hidden);
    Object.assign(this, { excluding: false, cutout: false, picked: null, images: null, source: null, last: null, looked: -1 });
  }

  set(values) {
    Object.assign(this, values);
    this.app.update();
  }

  toggle() {
    if (this.on) this.app.use("point");
    else this.choose((this.row ?? this.visible[0])?.key ?? null);
  }

  choose(key) {
    Object.assign(this, { excluding: false, picked: null });
    super.choose(key);
  }

  // Show the cut-out on a checkerboard, or the tinted masks again.
  preview = () => this.set({ cutout: !this.cutout, last: null });

  // Call this when marks or masks have changed. Objects without a mark in the frames in use have no row.
  update() {
    const { app, state } = this;
    const known = new Map(state?.rows.map((row) => [row.name, row]));
    const named = new Set([...this.entries.values()].map(({ name }) => name));
    const drawn = [...known.values()].filter((row) => (row.drawn || row.stored) && !named.has(row.name)).map(({ name }) => [`object:drawn ${name}`, { name, marks: [] }]);
    this.rows = [...drawn, ...this.entries].flatMap(([key, { name, marks: all }]) => {
      const marks = all.map(({ t, ends }) => ({ t: app.frameOf(t), visible: !ends })).filter(({ t }) => t !== null);
      const fixed = Boolean(known.get(name)?.drawn || known.get(name)?.stored);
      return fixed || marks.some(({ visible }) => visible) ? [{ colour: "#98a1af", present: [], ...known.get(name), key, name, marks, fixed }] : [];
    });
    this.cutout &&= this.rows.length > 0;
    const hidden = this.rows.filter(({ key }) => this.hidden.has(key)).map(({ number }) => number);
    const source = known.size ? `version=${state.version}&hidden=${hidden}${this.cutout ? "&cutout" : ""}` : null;
    const loading = source && !app.playing && state.busy && this.images?.images.get(app.t)?.ready === false; // else a slow image would never arrive
    this.outdated = loading && source !== this.source;
    if (source === this.source || loading) return;
    const address = app.address("/objects");
    const arrived = (t) => {
      if (t === app.t && images === this.images) this.last = { image: images.at(t), t };
      if (this.outdated) this.update();
      app.draw();
    };
    const images = source && new Images(app.frames.count, (t) => `${address}/${t}.png?${source}`, arrived, app.refused, HELD);
    Object.assign(this, { source, images });
  }

  // ---------------------------------------------------------------------------------------------------- marks

  // Those of the chosen object.
  get marks() {
    return (this.row && this.entries.get(this.chosen)?.marks) ?? [];
  }

  // Its clicks and boxes in this frame.
  get here() {
    return this.on ? this.marks.filter(({ t, ends }) => t === this.app.number() && !ends) : [];
  }

  get selected() {
    return this.here.find((mark) => same(mark, this.picked));
  }

  get ending() {
    return this.marks.find(({ t, ends }) => ends && t === this.app.number());
  }

  // A click on a mark selects it.
  get handles() {
    return this.here.map((mark) => ({ xy: [mark.x, mark.y], press: () => this.set({ picked: mark === this.selected ? null : mark }) }));
  }

  change(marks, clicked = null, { key, name, fixed } = this.row) {
    this.picked = null;
    this.put(key, marks.some(({ ends }) => fixed || !ends) ? { name, marks } : null, clicked);
  }

  // Add a click { x, y, inside } or a box { x, y, x2, y2 } in this frame. A box replaces the one before.
  mark(place) {
    const { app, marks } = this;
    app.play(false);
    const rounded = Object.entries(place).map(([key, value]) => [key, key === "inside" ? value : Number(value.toFixed(1))]);
    const mark = { ...BLANK, t: app.number(), ...Object.fromEntries(rounded) };
    const numbers = [...this.entries.values(), ...this.rows].map(({ name, number, marks: all }) => number ?? (/^\d+$/.test(name) ? Number(name) : all.find((one) => one.mask_number)?.mask_number ?? 0));
    const row = (!this.row?.stored && this.row) || { key: `object:${unique()}`, name: String(Math.max(this.entries.size, ...numbers) + 1) };
    const replaced = (other) => other.t === mark.t && (other.ends || (mark.x2 !== null && other.x2 !== null));
    this.chosen = row.key;
    this.hidden.delete(row.key);
    this.change([...marks.filter((other) => !replaced(other)), mark], app.t, row);
  }

  // Delete the selected mark, or else the last one of this frame.
  unmark = () => {
    const gone = this.selected ?? this.here.at(-1);
    this.change(this.marks.filter((mark) => mark !== gone));
  };

  // The object is absent from this frame on, or no longer so.
  end = () => {
    const { app, ending, marks, row } = this;
    if (!row || row.stored) return;
    if (ending) {
      this.change(marks.filter((mark) => mark !== ending));
      return;
    }
    if (!row.fixed && !marks.some(({ t, ends }) => !ends && t < app.number())) throw new Error("The object has no mark before this frame. Go to a later frame, or delete it.");
    const left = marks.filter(({ t }) => t < app.number());
    this.change([...left, { ...BLANK, t: app.number(), ends: true }]);
    if (left.length < marks.length) app.say("Its later marks are deleted. Undo brings them back.");
  };

  // Delete an object with its marks in all frames.
  remove(key) {
    const row = this.rows.find((other) => other.key === key);
    if (row && this.entries.has(key)) this.change([], null, row);
  }

  // Track a grid on the chosen object, with new points wherever new surface appears.
  fill = async () => {
    const { app, app: { points } } = this;
    const address = app.address(`/objects/${this.row.number}/grid/${app.t}`);
    const places = await app.document.during(() => get(address));
    if (app.points === points) this.actions.several(places); // otherwise another video was opened
  };

  // -------------------------------------------------------------------------------------------------- drawing

  get hint() {
    if (!this.row) return "Click an object, or Shift-drag a box around it.";
    if (this.row.stored) return "The results have its masks but not its marks, so a click starts another object.";
    return this.selected ? "Press Delete to remove this mark." : "Click to add, Alt-click to exclude, in any frame.";
  }

  // The masks or the cut-out, and the chosen object's marks. Until newer masks arrive, the last ones of this frame stay.
  paint(context, view, frame) {
    const { app, selected } = this;
    const image = this.images?.at(app.t);
    if (image || !this.images) this.last = image && { image, t: app.t };
    if (this.cutout) Object.assign(context, { fillStyle: this.board ??= checkerboard(context) }).fillRect(...frame);
    if (this.last && (this.cutout || this.last.t === app.t)) context.drawImage(this.last.image, ...frame);
    Object.assign(context, { strokeStyle: "#fff", lineWidth: 1.5 });
    for (const mark of this.here) {
      const { x, y, x2, y2, inside } = mark;
      const [left, top] = [x * view.scale + view.x, y * view.scale + view.y];
      if (x2 !== null) context.strokeRect(left, top, (x2 - x) * view.scale, (y2 - y) * view.scale);
      context.beginPath();
      context.arc(left, top, x2 === null ? 7 : 4, 0, 2 * Math.PI);
      context.fillStyle = mark === selected ? "#3d74f0" : "#0c0e11";
      context.fill();
      for (const [dx, dy] of x2 !== null ? [] : inside ? [[4, 0], [0, 4]] : [[4, 0]]) {
        context.moveTo(left - dx, top - dy);
        context.lineTo(left + dx, top + dy);
      }
      context.stroke();
    }
  }

  // Offer what can be done, and let the server prepare the frame on which people rest.
  draw() {
    const { app, on, row, here, state } = this;
    Object.assign($("cutout"), { disabled: !this.rows.length, ariaPressed: String(this.cutout) });
    $("object-tools").hidden = !on;
    if (!on) return;
    const ambiguous = here.length === 1 && here[0].x2 === null && row.marks.filter(({ visible }) => visible).length === 1 && !row.fixed;
    for (const answer of [1, 2, 3]) Object.assign($(`answer-${answer}`), { hidden: !ambiguous, ariaPressed: String(here[0]?.answer === answer) });
    Object.assign($("object-exclude"), { hidden: !row || row.stored, ariaPressed: String(this.excluding) });
    Object.assign($("object-end"), { hidden: !row || row.stored, ariaPressed: String(Boolean(this.ending)) });
    Object.assign($("object-unmark"), { hidden: !row || row.stored, disabled: !here.length });
    Object.assign($("object-fill"), { hidden: !row, disabled: !row?.number });
    $("object-new").hidden = !row;
    $("object-follow").hidden = state.busy || state.followed !== null;
    if (app.playing || this.looked === app.t) return;
    const address = app.address(`/objects/look/${app.t}`);
    clearTimeout(this.resting);
    this.resting = setTimeout(() => app.document.during(() => post(address)).catch(app.failed), this.looked < 0 ? 0 : REST);
    this.looked = app.t;
  }
}
