// The line under the picture: what is chosen, where it is, and what can be done with it.

import { doubted, placeOf } from "./player.js";

const $ = (id) => document.getElementById(id);

// Let the user type another name in the place of an element that shows it.
export const askName = (name, element, renamed) => {
  const input = Object.assign(document.createElement("input"), { className: "rename", value: name, maxLength: 200, spellcheck: false });
  input.setAttribute("aria-label", `New name of ${name}`);
  let ended = false; // removing the input also ends it
  const end = (kept) => {
    if (ended) return;
    ended = true;
    const text = input.value.trim();
    input.replaceWith(element);
    if (kept && text && text !== name) renamed(text);
  };
  input.addEventListener("keydown", (event) => {
    if (event.key === "Enter" || event.key === "Escape") end(event.key === "Enter");
  });
  input.addEventListener("blur", () => end(true));
  element.replaceWith(input);
  input.select();
};

// The same for a point.
export const rename = (app, id, element) => askName(app.name(id), element, (text) => {
  if (!app.points.rename(id, text)) app.say(`Another point is called ${text}.`, true);
});

export class Choice {
  constructor(root, app) {
    Object.assign(this, { root, app, id: null });
    [this.text, this.name] = [root.querySelector("p span"), root.querySelector("p button")];
    this.name.addEventListener("click", () => this.rename());
  }

  rename() {
    if (!this.name.hidden && !this.name.disabled && this.name.isConnected) rename(this.app, this.id, this.name);
  }

  draw() {
    const { app } = this;
    const found = app.marked.size === 1 && !app.asked && !app.objects.on ? app.find([...app.marked][0]) : null;
    const own = found !== null && app.points.list.some((point) => point.id === found.id);
    this.id = found?.id ?? null;
    this.name.hidden = !found;
    this.name.disabled = !own;
    this.name.textContent = found ? app.name(found.id) : "";
    this.text.textContent = found ? this.place(found) : this.hint();
    $("doubt").hidden = Boolean(app.part) || (!app.points.list.length && !app.marked.size);
    $("remove").hidden = !app.points.list.some((point) => app.marked.has(point.id));
  }

  // Where the chosen point is in this frame.
  place(found) {
    const { app } = this;
    const [x, y, visible] = placeOf(found.tracks, found.n, app.t);
    if (Number.isNaN(x)) return app.t < app.first || app.t > app.last ? "  not tracked outside the in and out points" : "  not tracked here yet";
    return `  ${x.toFixed(1)}, ${y.toFixed(1)}  ${visible ? "visible" : "occluded"}${doubted(found.tracks, found.n, app.t) ? ", low confidence" : ""}${found.tracks === app.own ? app.by() : ""}`;
  }

  // What to do next, as soon as there is a picture.
  hint() {
    const { app } = this;
    if (app.asked) return app.asked.text;
    if (app.part) return app.part.hint;
    if (app.marked.size) return `${app.marked.size} tracks`;
    if (!app.frames.at(app.t)) return "";
    if (app.boxing) return "Drag a box over the video for a grid of points.";
    if (!app.points.list.length) return "Click a point to track it; hold for a magnifier. Choose Object to cut a thing out, or Paint to stick an image to a surface.";
    return "Click a point in the video to track it; hold for a magnifier. Drag it where its track is wrong.";
  }
}
