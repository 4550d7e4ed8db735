// The slider of frames, and above it the in and out points with how far the tracks between them are, and the cuts.

import { DRAFT, FINAL, UNKNOWN } from "./track.js";

const MARGIN = 8; // px: half of the slider's thumb
const DASH = 4; // px from one dash of a draft to the next
const [SOFT, CUT] = ["#98a1af", "#ff7b72"];

const $ = (id) => document.getElementById(id);

// Where frame t is on an element of this width.
export const across = (t, count, width) => MARGIN + ((width - 2 * MARGIN) * t) / Math.max(count - 1, 1);

// The frame on a canvas at which the pointer is.
const frameAt = (event, canvas, count) => {
  const { left, width } = canvas.getBoundingClientRect();
  return Math.round(Math.min(Math.max((event.clientX - left - MARGIN) / (width - 2 * MARGIN), 0), 1) * (count - 1));
};

// Show the frames over which the pointer is dragged.
export const scrub = (canvas, app) => {
  const show = (event) => { if (event.buttons & 1) app.show(frameAt(event, canvas, app.frames.count)); };
  canvas.addEventListener("pointerdown", show);
  canvas.addEventListener("pointermove", show);
};

// The context of a canvas that is as fine as the screen, empty.
export const fresh = (canvas) => {
  const dots = devicePixelRatio;
  Object.assign(canvas, { width: Math.round(canvas.clientWidth * dots), height: Math.round(canvas.clientHeight * dots) });
  const context = canvas.getContext("2d");
  context.scale(dots, dots);
  return context;
};

// Bars for successive frames with the same value. look(value) gives { thick, alpha, dashed }, or null for no bar.
export const bars = (context, count, [width, height], value, look) => {
  const half = (width - 2 * MARGIN) / Math.max(count - 1, 1) / 2;
  for (let [first, t] = [0, 1]; t <= count; t += 1) {
    if (t < count && value(t) === value(first)) continue;
    const [left, right] = [across(first, count, width) - half, across(t - 1, count, width) + half].map(Math.round); // leaves no seams
    const { thick, alpha, dashed } = look(value(first)) ?? { thick: 0 };
    context.globalAlpha = alpha ?? 1;
    const wide = Math.max(right - left, 1);
    if (thick) context.fillRect(left, (height - thick) / 2, wide, thick);
    for (let x = left - (left % DASH) + DASH / 2; dashed && x < left + wide; x += DASH) context.clearRect(x, 0, DASH / 2, height);
    first = t;
  }
  context.globalAlpha = 1;
};

// A diamond where a person has placed something, hollow where it is occluded or ends. Too many become ticks above the bar.
export const diamonds = (context, count, [width, height], places) => {
  for (const { t, visible } of places) {
    const x = across(t, count, width);
    if (places.length > width / 16) {
      Object.assign(context, { fillStyle: "#fff" }).fillRect(x - 0.5, 4, 1, 3);
      continue;
    }
    context.beginPath();
    for (const [dx, dy] of [[0, -6], [5, 0], [0, 6], [-5, 0]]) context.lineTo(x + dx, height / 2 + dy);
    context.closePath();
    Object.assign(context, { fillStyle: visible ? "#fff" : "#15181d", strokeStyle: visible ? "#15181d" : "#fff", lineWidth: 1.5 });
    context.fill();
    context.stroke();
  }
};

export class Timeline {
  constructor(app) {
    this.app = app;
    this.canvas = $("area");
    $("frame").addEventListener("input", () => app.show(Number($("frame").value)));
    $("whole").addEventListener("click", () => app.between());
    scrub(this.canvas, app);
    for (const edge of [$("in"), $("out")]) this.handle(edge);
    new ResizeObserver(() => this.paint()).observe(this.canvas);
  }

  // Let the in or the out point be dragged, or moved with the arrow keys.
  handle(edge) {
    const { app } = this;
    const move = (t) => (edge.id === "in" ? app.between(Math.min(t, app.last), app.last) : app.between(app.first, Math.max(t, app.first)));
    edge.addEventListener("pointerdown", (event) => edge.setPointerCapture(event.pointerId));
    edge.addEventListener("pointermove", (event) => { if (edge.hasPointerCapture(event.pointerId)) move(frameAt(event, this.canvas, app.frames.count)); });
    edge.addEventListener("keydown", (event) => {
      const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (!step) return;
      event.preventDefault();
      event.stopPropagation();
      move((edge.id === "in" ? app.first : app.last) + step);
    });
  }

  // Call this when tracks or the in and out points have changed.
  paint() {
    const { app } = this;
    if (!app.frames || !this.canvas.clientWidth) return;
    const { count } = app.frames;
    const context = fresh(this.canvas);
    const size = [this.canvas.clientWidth, this.canvas.clientHeight];
    const least = new Uint8Array(count).fill(app.own.count ? FINAL : UNKNOWN);
    for (const { state } of app.own.paths) for (let t = 0; t < count; t += 1) if (state[t] < least[t]) least[t] = state[t];
    const inside = (t) => t >= app.first && t <= app.last;
    context.fillStyle = SOFT;
    const looks = { [-1]: null, [UNKNOWN]: { thick: 2, alpha: 0.5 }, [DRAFT]: { thick: 6, alpha: 0.8, dashed: true }, [FINAL]: { thick: 6 } };
    bars(context, count, size, (t) => (inside(t) ? least[t] : -1), (value) => looks[value]);
    const final = least.subarray(app.first, app.last + 1).filter((known) => known === FINAL).length;
    this.percent = Math.floor((100 * final) / (app.last + 1 - app.first));
    context.fillStyle = CUT;
    for (const t of app.cuts) context.fillRect(Math.round(across(t - 0.5, count, size[0])) - 1, 0, 2, size[1]);
    for (const [edge, t] of [[$("in"), app.first], [$("out"), app.last]]) {
      edge.style.left = `${across(t, count, size[0])}px`;
      for (const [name, value] of Object.entries({ valuemin: 0, valuemax: count - 1, valuenow: t })) edge.setAttribute(`aria-${name}`, app.number(value));
    }
    const whole = app.first === 0 && app.last === count - 1;
    $("whole").hidden = whole;
    $("whole").textContent = `${app.number(app.first)} to ${app.number(app.last)}`;
  }

  // Call this when another frame is shown, or when more of the tracks is known.
  tick() {
    const { app } = this;
    $("frame").value = app.t;
    $("number").textContent = `${app.number()} / ${app.number(app.frames.count - 1)}`;
    $("frame").setAttribute("aria-valuetext", app.number());
    $("cut").hidden = !app.cuts.includes(app.t);
    // No time is named: steps differ too much, by what is cached and by which points are lost.
    const final = this.percent % 100 ? `${this.percent} % final` : "";
    const { percent, prepared } = app.step;
    const step = percent ? `${final ? "next part" : "improving"} ${percent} %` : prepared ? `preparing ${prepared} %` : "";
    const improving = `Draft, ${[final, step].filter(Boolean).join(", ") || "improving …"}`;
    const draft = app.waiting.length ? "Tracking …" : app.stuck ? "Draft" : improving;
    $("left").textContent = app.follower.done || !app.own.count ? "" : draft;
  }
}
