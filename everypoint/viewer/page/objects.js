// The Object tool: clicks and boxes mark an object, and the server follows its mask through the video.

import { Frames } from "./player.js";
import { get, post } from "./server.js";

const POLL = 600; // ms between two looks at the progress
const REST = 300; // ms on a frame before the server prepares it for a click
const HELD = 60; // images of masks

const $ = (id) => document.getElementById(id);

export class Objects {
  constructor(app, actions) {
    Object.assign(this, { app, actions });
    this.clear();
    this.buttons = {
      object: () => this.toggle(), "object-fill": this.fill, "object-exclude": () => this.set({ excluding: !this.excluding }),
      "object-remove": () => this.change((marks) => marks.filter(({ object }) => object !== this.chosen)),
      ...Object.fromEntries([1, 2, 3].map((answer) => [`answer-${answer}`, () => this.change((marks) => marks.map((mark) => (mark.object === this.chosen ? { ...mark, answer } : mark)))])),
    };
    $("object-name").addEventListener("change", ({ target }) => {
      this.set({ chosen: target.value });
      target.blur();
    });
  }

  // Forget the video that was shown.
  clear() {
    clearTimeout(this.polling);
    Object.assign(this, { on: false, excluding: false, state: null, chosen: "", images: null, last: null, looked: -1, past: [], future: [], queue: Promise.resolve(), visit: {} });
  }

  set(values) {
    Object.assign(this, values);
    this.app.update();
  }

  async toggle(on = !this.on) {
    const { app, visit } = this;
    if (on) Object.assign(app, { marked: new Set() }).paint.toggle(false);
    this.set({ on, excluding: false });
    if (!on || this.state) return;
    this.looked = app.t;
    this.queue = this.actions.wait("Loading SAM 2 …", get(app.address(`/objects?t=${app.t}`))).then((state) => {
      if (visit !== this.visit) return;
      this.chosen = state.objects[0]?.[1] ?? "";
      this.hear(state);
    }, (error) => {
      this.set({ on: false });
      app.failed(error);
    });
    await this.queue;
  }

  hear(state) {
    const { app, visit } = this;
    if (state.version < this.state?.version) return; // it was overtaken
    if (state.error && state.error !== this.state?.error) app.say(state.error, true);
    const address = app.address("/objects");
    if (state.version !== this.state?.version) {
      this.images = state.objects.length ? new Frames(app.frames.count, (t) => `${address}/${t}.png?version=${state.version}`, app.draw, HELD) : null;
    }
    const names = state.objects.map(([, name]) => name);
    if (String(names) !== String(this.state?.objects.map(([, name]) => name)) || !this.state) {
      $("object-name").replaceChildren(...names.map((name) => new Option(/^\d+$/.test(name) ? `Object ${name}` : name, name)), new Option("New object", ""));
    }
    this.set({ state, chosen: names.includes(this.chosen) ? this.chosen : "" });
    clearTimeout(this.polling);
    if (state.done < 1 && !state.error) this.polling = setTimeout(() => get(address).then((news) => visit === this.visit && this.hear(news), app.failed), POLL);
  }

  // Send other marks, after the changes before. If they are refused, the earlier ones stay.
  change(edit, from = null, to = this.past) {
    const { app, app: { t }, visit } = this;
    this.queue = this.queue.then(async () => {
      if (!this.state || visit !== this.visit || from?.length === 0) return;
      const before = this.state.marks;
      const state = await (await post(app.address(`/objects?t=${t}`), edit(before))).json();
      if (visit !== this.visit) return;
      to.push(before);
      if (from) from.pop();
      else this.future.length = 0;
      if (!this.chosen && state.marks.length > before.length) this.chosen = state.marks.at(-1).object;
      this.hear(state);
    }).catch(app.failed);
  }

  undo = () => this.change(() => this.past.at(-1), this.past, this.future);

  redo = () => this.change(() => this.future.at(-1), this.future, this.past);

  // Add a click { x, y, inside } or a box { x, y, x2, y2 } in this frame. A box replaces the one before.
  mark(place) {
    this.app.play(false);
    const t = this.app.number();
    this.change((marks) => {
      const object = this.chosen || String(Math.max(0, ...this.state.objects.map(([number]) => number), ...marks.map((mark) => Number(mark.object) || 0)) + 1);
      const replaced = (mark) => "x2" in place && mark.object === object && mark.t === t && mark.x2 !== null;
      const rounded = Object.entries(place).map(([key, value]) => [key, key === "inside" ? value : Number(value.toFixed(1))]);
      return [...marks.filter((mark) => !replaced(mark)), { object, t, ...Object.fromEntries(rounded) }];
    });
  }

  // Track a grid on the chosen object, with new points wherever new surface appears.
  fill = async () => {
    const { app, visit } = this;
    const [number] = this.state.objects.find(([, name]) => name === this.chosen);
    const places = await this.actions.wait("Following the object, then placing points …", get(app.address(`/objects/${number}/grid/${app.t}`)));
    if (visit !== this.visit) return;
    this.toggle(false);
    this.actions.several(places);
  };

  // The name of the file.
  async save() {
    const name = await (await post(this.app.address("/objects/save"))).json();
    if (this.state) this.state.unsaved = false;
    return name;
  }

  get hint() {
    if (!this.state) return "";
    const progress = this.state.done < 1 && !this.state.error ? `Following: ${Math.floor(100 * this.state.done)} %. ` : "";
    return progress + (this.chosen ? "Click to add, Alt-click to exclude." : "Click an object, or Shift-drag a box around it.");
  }

  // The masks, and the chosen object's marks. Until newer masks arrive, the last ones of this frame stay.
  paint(context, view, frame) {
    const { app } = this;
    const image = this.images?.at(app.t);
    if (image || !this.images) this.last = image && { image, t: app.t };
    if (this.last?.t === app.t) context.drawImage(this.last.image, ...frame);
    Object.assign(context, { strokeStyle: "#fff", lineWidth: 1.5 });
    for (const { object, t, x, y, x2, y2, inside } of this.on ? this.state?.marks ?? [] : []) {
      if (object !== this.chosen || t !== app.number()) continue;
      const [left, top] = [x * view.scale + view.x, y * view.scale + view.y];
      context.beginPath();
      if (x2 !== null) context.rect(left, top, (x2 - x) * view.scale, (y2 - y) * view.scale);
      else {
        context.arc(left, top, 7, 0, 2 * Math.PI);
        context.fillStyle = "#0c0e11";
        context.fill();
        for (const [dx, dy] of inside ? [[4, 0], [0, 4]] : [[4, 0]]) {
          context.moveTo(left - dx, top - dy);
          context.lineTo(left + dx, top + dy);
        }
      }
      context.stroke();
    }
  }

  // Offer what can be done, and let the server prepare the frame on which people rest.
  draw() {
    const { app, on, state, chosen } = this;
    $("object").setAttribute("aria-pressed", String(on));
    $("object-tools").hidden = !on || !state;
    clearTimeout(this.resting);
    if (!on || !state) return;
    const own = state.marks.filter(({ object }) => object === chosen);
    if (document.activeElement !== $("object-name")) $("object-name").value = chosen;
    for (const answer of [1, 2, 3]) {
      $(`answer-${answer}`).hidden = !(own.length === 1 && own[0].x2 === null && own[0].t === app.number());
      $(`answer-${answer}`).setAttribute("aria-pressed", String(own[0]?.answer === answer));
    }
    $("object-exclude").setAttribute("aria-pressed", String(this.excluding));
    $("object-exclude").hidden = $("object-fill").hidden = !chosen;
    $("object-remove").hidden = !own.length;
    if (app.playing || this.looked === app.t) return;
    this.resting = setTimeout(() => {
      this.looked = app.t;
      get(app.address(`/objects?t=${app.t}`)).catch(app.failed);
    }, REST);
  }
}
