// Groups, lines, colours, the scale, curves and the surface: their buttons and dialogs.

import { Body } from "./body.js";
import { partOf, same } from "./points.js";

const SHAPES = { // by the number of lengths: how many points, and an example
  1: [2, "30"], 2: [4, "first side; second side"], 5: [4, "four sides in turn; diagonal from the first corner"],
};
const MEASURES = [null, "Speed", "Distance", "Angle"]; // by the number of chosen points

const $ = (id) => document.getElementById(id);

const number = (text) => {
  if (/^[1-9]\d{0,2},\d{3}$/.test(text)) throw new Error(`Write ${text} as ${text.replace(",", "")} or as ${text.replace(",", ".")}.`);
  const value = Number(text.replace(",", "."));
  if (!Number.isFinite(value)) throw new Error(`"${text}" is not a number.`);
  return value;
};

export class Tools {
  constructor(app, actions) {
    Object.assign(this, { app, actions, ask: actions.ask });
    const { scale, measure, join, group, plane } = this;
    this.buttons = { body: new Body(app, actions).run, scale, smoothing: scale, measure, join, group, plane, skip: () => app.asked?.done("skip") };
    $("colour").addEventListener("change", ({ target }) => app.points.restyle(app.marked, () => ({ colour: target.value })));
    $("look").addEventListener("change", ({ target }) => {
      app.study.change({ plane: target.value ? { ...app.study.plane, look: target.value } : null });
      target.blur();
    });
  }

  scale = async () => {
    const { study } = this.app;
    const { scale, capture_fps: taken = "", window: frames, ...options } = study.options;
    const { shape, lengths, unit, rate, smooth, draw } = $("scale-dialog").querySelector("form").elements;
    [shape.value, lengths.value, unit.value] = scale ? [scale.lengths.length, scale.lengths.join("; "), scale.unit ?? "m"] : [1, "", "cm"];
    [rate.value, smooth.value, draw.hidden] = [taken, frames ?? "", !scale];
    shape.onchange = () => { lengths.placeholder = SHAPES[shape.value][1]; };
    shape.onchange();
    const answer = await this.ask($("scale-dialog"));
    if (!answer) return;
    if (rate.value.trim()) options.capture_fps = number(rate.value.trim());
    if (smooth.value) options.window = Number(smooth.value);
    const [given, [count]] = [lengths.value.split(/, |[\s;x×]+/).filter(Boolean).map(number), SHAPES[shape.value]];
    if (given.length) {
      if (given.length !== Number(shape.value)) throw new Error(`This shape needs ${shape.value} of its lengths, not ${given.length}.`);
      const points = answer === "go" && scale?.points.length === count ? scale.points : [];
      while (points.length < count) {
        const xy = await this.actions.clicked(`Click ${count > 2 ? "corner" : "end"} ${points.length + 1} of ${count}; hold for a magnifier.`, { drawn: { points } });
        if (!xy) return;
        points.push(xy.map((value) => Number(value.toFixed(2))));
      }
      options.scale = { points, lengths: given, unit: unit.value };
    }
    await study.set(options);
  };

  measure = () => {
    const { study, marked } = this.app;
    const curve = { ids: [...marked], what: MEASURES[marked.size].toLowerCase() };
    study.change({ curves: [...study.curves.filter((other) => !same(other, curve)), curve] });
  };

  // Draw a line between the two chosen points, or remove it.
  join = () => {
    const { points, marked } = this.app;
    const joined = points.list.some(({ id, lines }) => marked.has(id) && lines?.some((other) => marked.has(other)));
    const [first, second] = marked;
    points.restyle(marked, ({ id, lines = [] }) => ({ lines: [...lines.filter((other) => !marked.has(other)), ...(joined || id !== second ? [] : [first])] }));
  };

  group = async () => {
    const { points, marked } = this.app;
    const [chosen, input] = [points.list.filter(({ id }) => marked.has(id)), $("group-dialog").querySelector("input")];
    input.value = chosen[0].group ?? "";
    if (await this.ask($("group-dialog")) !== "go") return;
    const group = input.value.trim();
    const name = (point) => (group ? `${group}/` : "") + partOf(point);
    const twice = chosen.find((point, k) => !points.free(name(point), point.id) || chosen.slice(0, k).map(name).includes(name(point)));
    if (twice) throw new Error(`Another point is called ${name(twice)}.`);
    points.restyle(marked, (point) => ({ group, name: name(point) }));
  };

  plane = () => {
    const { study, marked, t } = this.app;
    study.change({ plane: { ids: [...marked], frame: t, corners: null, look: "pin" } });
  };

  // Offer what can be done with the chosen points.
  draw() {
    const { marked: { size }, marked, points, study, asked } = this.app;
    const own = points.list.filter(({ id }) => marked.has(id));
    const offered = {
      skip: asked?.optional, measure: MEASURES[size], join: size === 2 && own.length === 2, group: own.length, colour: own.length, plane: size > 1, look: study.plane,
    };
    for (const [id, on] of Object.entries(offered)) $(id).hidden = !on;
    $("measure").textContent = MEASURES[size] ?? "";
    if (study.plane && document.activeElement !== $("look")) $("look").value = study.plane.look;
    if (!own.length || own[0] === this.coloured) return;
    [this.coloured] = own;
    $("colour").value = Object.assign(document.createElement("canvas").getContext("2d"), { fillStyle: own[0].colour }).fillStyle; // as #rrggbb
  }
}
