// The rows of the points that have no position in the open frames. They can be placed here, renamed and deleted.

import { askName } from "./choice.js";

const element = (name, properties, ...children) => {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
};

export class LostRows {
  constructor(app) {
    Object.assign(this, { app, lines: new Map() }); // the id of a point -> its elements
  }

  // The elements of up to so many rows.
  update(most) {
    this.lines = new Map(this.app.points.lost.slice(0, most).map((point) => {
      const entry = this.lines.get(point.id) ?? this.line(point.id);
      const { name, place, remove } = entry;
      name.firstChild.textContent = point.name;
      name.title = `${point.name} has no position in these frames: double-click to rename`;
      name.style.setProperty("--colour", point.colour);
      place.title = place.ariaLabel = `Place ${point.name} in this frame`;
      remove.title = remove.ariaLabel = `Delete ${point.name} in all frames`;
      return [point.id, entry];
    }));
    return [...this.lines.values()].map(({ line }) => line);
  }

  line(id) {
    const { app } = this;
    const name = element("button", { className: "name" }, element("span", {}));
    const [place, remove] = [["place", "Place"], ["delete", "×"]].map(([className, text]) => element("button", { className }, text));
    name.addEventListener("dblclick", () => askName(name.textContent, name, (text) => {
      if (!app.points.rename(id, text)) app.say(`Another point is called ${text}.`, true);
    }));
    place.addEventListener("click", () => app.placeLost(id).catch(app.failed));
    remove.addEventListener("click", () => app.points.remove(new Set([id])));
    const line = element("div", { className: "row listed lost off" }, name, element("div", {}, place), element("div", {}, remove));
    return { line, name, place, remove };
  }
}
