// One row per measure under the slider: its curve with a band of one standard deviation, and its value in this frame.

import { across, fresh, scrub } from "./timeline.js";

const OF_A_POINT = ["speed", "acceleration", "travelled", "x", "y", "vx", "vy", "ax", "ay"];
const UNITS = [["s2", "s²"], ["frame2", "frame²"], [" deg", "°"], ["um", "µm"]];

const $ = (id) => document.getElementById(id);

const rounded = (value, digits) => String(Number(value.toPrecision(digits)));

export class Curves {
  constructor(root, app) {
    Object.assign(this, { root, app, lines: new Map() });
    new ResizeObserver(() => app.frames && app.heard()).observe(root); // the picture has another size, too
  }

  line(curve) {
    const { study } = this.app;
    const line = $("curve").content.firstElementChild.cloneNode(true);
    const select = line.querySelector("select");
    select.append(...(curve.ids.length > 1 ? [curve.what] : OF_A_POINT).map((what) => new Option(what)));
    Object.assign(select, { value: curve.what, disabled: curve.ids.length > 1 });
    const replace = (...others) => study.change({ curves: study.curves.flatMap((other) => (other === curve ? others : [other])) });
    select.addEventListener("change", () => replace({ ...curve, what: select.value }));
    line.querySelector("button").addEventListener("click", () => replace());
    scrub(line.querySelector("canvas"), this.app);
    return line;
  }

  // Call this when curves or their values have changed.
  paint() {
    const { app, app: { study }, root } = this;
    this.lines = new Map(study.shown.map((curve) => [curve, this.lines.get(curve) ?? this.line(curve)]));
    const wanted = [...this.lines.values()];
    if (wanted.length !== root.children.length || wanted.some((line, k) => line !== root.children[k])) root.replaceChildren(...wanted);
    $("smoothing").hidden = !wanted.length;
    const assumed = study.assumed ? "The frame rate is unknown: click to enter it. " : "";
    $("smoothing").classList.toggle("warn", Boolean(assumed));
    $("smoothing").textContent = study.smoothing ? `${assumed}${study.smoothing}; ± one standard deviation` : "Measuring …";
    for (const [curve, line] of this.lines) {
      const label = line.querySelector("b");
      label.title = curve.ids.map(app.name).join(" – ");
      label.textContent = curve.ids.length > 1 ? curve.ids.map((id) => app.name(id).split("/").pop()).join(" – ") : label.title;
      const { tracks, n } = app.find(curve.ids[curve.ids.length >> 1]);
      this.paintCurve(line.querySelector("canvas"), study.values.get(curve), tracks.colours[n]);
    }
  }

  paintCurve(canvas, { value = [], sd } = {}, colour) {
    const [width, height, context] = [canvas.clientWidth, canvas.clientHeight, fresh(canvas)];
    const known = value.filter(Number.isFinite);
    if (!known.length) return;
    const [low, high] = [Math.min, Math.max].map((pick) => known.reduce((a, b) => pick(a, b)));
    const range = Math.max(high - low, 1e-3 * Math.abs(high), 1e-9); // rounding errors are no spikes
    const at = (t, y) => [across(t, value.length, width), height / 2 - ((y - (low + high) / 2) / range) * (height - 14)];
    const [line, band] = [new Path2D(), new Path2D()];
    for (let t = 0; t < value.length; t += 1) {
      line[Number.isFinite(value[t - 1]) ? "lineTo" : "moveTo"](...at(t, value[t]));
      if (!Number.isFinite(sd[t] + sd[t - 1])) continue;
      [[t, 1], [t, -1], [t - 1, -1], [t - 1, 1]].forEach(([s, side], k) => band[k ? "lineTo" : "moveTo"](...at(s, value[s] + side * sd[s])));
    }
    Object.assign(context, { fillStyle: colour, globalAlpha: 0.2 }).fill(band);
    Object.assign(context, { strokeStyle: colour, globalAlpha: 1, lineWidth: 1.5, lineJoin: "round" }).stroke(line);
    context.font = "10px system-ui, sans-serif";
    for (const [text, top] of [[rounded(high, 3), 0], [rounded(low, 3), height - 13]]) {
      Object.assign(context, { fillStyle: "#0c0e11cc" }).fillRect(0, top, context.measureText(text).width + 6, 13);
      Object.assign(context, { fillStyle: "#c4cad4" }).fillText(text, 3, top + 10);
    }
  }

  // Call this when another frame is shown.
  tick() {
    const { study, t, frames } = this.app;
    for (const [curve, line] of this.lines) {
      const { value, sd, unit = "" } = study.values.get(curve) ?? {};
      const sign = UNITS.reduce((text, pair) => text.replace(...pair), ` ${unit}`);
      const doubt = Number.isFinite(sd?.[t]) ? `\n± ${rounded(sd[t], 2)}` : "";
      line.querySelector("output").textContent = Number.isFinite(value?.[t]) ? `${rounded(value[t], 4)}${sign}${doubt}` : "";
      const canvas = line.querySelector("canvas");
      line.querySelector("i").style.left = `${canvas.offsetLeft + across(t, frames.count, canvas.clientWidth)}px`;
    }
  }
}
