// The dialog that shows what a motion model has learned from between two frames. The server draws the pictures.

import { get } from "./server.js";

const GAP = 8; // frames from the shown one to the second one, at first

const $ = (id) => document.getElementById(id);

const element = (tag, properties, ...children) => {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
};

const legendEntry = ({ colour, label, amount }) => {
  const swatch = element("i");
  swatch.style.background = colour;
  return element("li", {}, swatch, `${label}: `, element("b", {}, amount));
};

const figure = ({ title, image, legend }) =>
  element("figure", {}, element("figcaption", {}, title), element("img", { src: image, alt: title }), element("ul", {}, ...legend.map(legendEntry)));

export class Supervision {
  constructor(app) {
    const dialog = $("supervision-dialog");
    Object.assign(this, { app, dialog, fields: dialog.querySelector("form").elements, loading: false, outdated: false });
    dialog.addEventListener("change", this.load);
    dialog.querySelector("form").addEventListener("submit", (event) => event.preventDefault()); // Enter only accepts a number
    dialog.querySelector("form").addEventListener("keydown", ({ key, target }) => key === "Enter" && target.matches("input") && target.blur());
  }

  open = () => {
    const { app, app: { about, t, frames }, fields: { preset, from, to } } = this;
    preset.replaceChildren(...about.models.map((name) => new Option(name, name)));
    preset.value = [app.under, ...app.shown].find((name) => about.models.includes(name)) ?? about.models[0];
    const last = frames.count - 1;
    const gap = Math.min(GAP, 2 ** Math.floor(Math.log2(Math.max(t, last - t)))); // the filter checks powers of two
    for (const [input, frame] of [[from, t], [to, t + gap <= last ? t + gap : t - gap]]) {
      Object.assign(input, { min: app.number(0), max: app.number(last), step: about.stride, value: app.number(frame) });
    }
    app.play(false);
    this.show({ notes: ["Drawing …"] });
    this.dialog.showModal();
    return this.load();
  };

  // Show the chosen pair. Only one request runs at a time, and the latest choice follows it.
  load = async () => {
    this.outdated = true;
    if (this.loading) return;
    this.loading = true;
    this.dialog.ariaBusy = "true";
    while (this.outdated) {
      this.outdated = false;
      const answer = await this.fetched().catch((error) => ({ notes: [error.message] }));
      if (!this.outdated) this.show(answer);
    }
    this.loading = false;
    this.dialog.ariaBusy = null;
  };

  async fetched() {
    const { app, fields: { preset, from, to } } = this;
    const [i, j] = [from, to].map(({ valueAsNumber }) => app.frameOf(valueAsNumber));
    if (i === null || j === null) {
      const steps = app.about.stride > 1 ? `, in steps of ${app.about.stride}` : "";
      throw new Error(`Choose frames from ${from.min} to ${from.max}${steps}.`);
    }
    return get(app.address(`/results/${encodeURIComponent(preset.value)}/supervision/${i}/${j}`));
  }

  show({ panels = [], notes }) {
    $("supervision-notes").replaceChildren(...notes.map((note) => element("p", {}, note)));
    $("supervision-panels").replaceChildren(...panels.map(figure));
  }

  update() {
    $("supervision").hidden = !this.app.about.models?.length;
  }
}
