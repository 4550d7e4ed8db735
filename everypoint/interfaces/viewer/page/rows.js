// The list under the timeline. After the objects and the paint, it has
// one row per point of the user and per chosen track: in which frames it is visible or doubtful, where it was corrected, how wrong it is.

import { rename } from "./choice.js";
import { ListedRows } from "./listed-rows.js";
import { LostRows } from "./lost-rows.js";
import { doubted, placeOf } from "./player.js";
import { inGrid } from "./points.js";
import { across, bars, diamonds, fresh, scrub } from "./timeline.js";
import { DRAFT, FINAL } from "./track.js";

const WORST = 16; // px of error at the top of a row
const MOST = 200; // rows

// The distance to the annotated track, or null where there is none or it is hidden.
export const errorOf = (truth, tracks, n, t) => {
  if (!truth || tracks.truth[n] < 0) return null;
  const [[x, y], [tx, ty, visible]] = [placeOf(tracks, n, t), placeOf(truth, tracks.truth[n], t)];
  return visible && !Number.isNaN(x) ? Math.hypot(x - tx, y - ty) : null;
};

const element = (name, className) => Object.assign(document.createElement(name), { className });

export class Rows {
  constructor(root, app) {
    Object.assign(this, { root, app });
    this.rows = [];
    this.listed = new ListedRows(app);
    this.lost = new LostRows(app);
    this.lines = new Map(); // what a row is about -> its elements, which stay while it is there
    this.drawn = new WeakMap(); // canvas -> what it shows
    this.playhead = element("i", "playhead");
    new ResizeObserver(() => this.paint()).observe(root);
    root.addEventListener("scroll", () => this.paint());
  }

  // The tracks with a row: all points of the user, and the chosen tracks of every panel. A saved grid counts once it is edited.
  wanted() {
    const { own, points, marked, replaced, results, shown, under } = this.app;
    const places = new Map(points.list.map((point) => [point.id, point.places.filter(({ guess }) => !guess)]));
    const columns = new Map([null, ...shown].map((preset) => [preset, new Map((results.get(preset) ?? own).ids.map((id, n) => [id, n]))]));
    const rowsOf = (id, presets) => presets
      .filter((preset) => (!preset || results.has(preset)) && columns.get(preset)?.has(id))
      .map((preset) => ({ id, n: columns.get(preset).get(id), tracks: results.get(preset) ?? own, preset }));
    const rows = [...new Set([...places.keys(), ...marked])].flatMap((id) => {
      if (columns.get(null).has(id)) return rowsOf(id, [null]);
      if (replaced.has(id)) return [];
      return marked.has(id) ? rowsOf(id, shown) : rowsOf(id, inGrid(id) && places.get(id).length < 2 ? [] : [under]);
    });
    return rows.slice(0, MOST).map((row) => ({ ...row, places: places.get(row.id) ?? [] }));
  }

  // Call this when points or the choice have changed.
  update() {
    const { app, lines } = this;
    this.rows = this.wanted().map((row) => {
      const key = JSON.stringify([row.preset, row.id]);
      if (!lines.has(key)) lines.set(key, this.line(row));
      const { line, name, canvas, value } = lines.get(key);
      name.title = row.preset && app.shown.length > 1 ? `${row.preset} · ${app.name(row.id)}` : app.name(row.id);
      const texts = name.title.match(/^(.*\/(?=.)|)(.*)$/s).slice(1); // where space is short, the group is cut, not the part
      texts.forEach((text, k) => { name.children[k].textContent = text; });
      name.style.setProperty("--colour", row.tracks.colours[row.n]);
      line.classList.toggle("marked", app.marked.has(row.id));
      return { ...row, key, line, canvas, value };
    });
    const present = new Set(this.rows.map((row) => row.key));
    for (const key of lines.keys()) if (!present.has(key)) lines.delete(key);
    const wanted = [...this.listed.update(), ...this.rows.map((row) => row.line), ...this.lost.update(MOST)];
    if (wanted.length) wanted.push(this.playhead);
    if (wanted.length !== this.root.children.length || wanted.some((line, k) => line !== this.root.children[k])) this.root.replaceChildren(...wanted);
    const marked = this.root.querySelector(".marked");
    if (marked !== this.marked) marked?.scrollIntoView({ block: "nearest" }); // else people could not scroll during a task
    this.marked = marked;
    this.paint();
    this.tick();
  }

  // Call this when another video is shown.
  clear() {
    this.lines.clear();
    this.listed.lines.clear();
    this.lost.lines.clear();
  }

  line({ id, preset }) {
    const { app } = this;
    const [line, name, canvas, value] = [element("div", "row"), element("button", "name"), element("canvas", ""), element("output", "")];
    name.append(element("span", "of"), element("span", ""));
    value.ariaLive = "off"; // it changes with every frame
    name.addEventListener("click", (event) => app.choose(id, event.ctrlKey || event.metaKey, preset));
    name.addEventListener("dblclick", () => { if (app.points.list.some((point) => point.id === id)) rename(app, id, name); });
    scrub(canvas, app);
    line.append(name, canvas, value);
    return { line, name, canvas, value };
  }

  // Draw the rows that can be seen. Call this when tracks have changed.
  paint() {
    const { scrollTop, clientHeight } = this.root;
    const seen = ({ line }) => line.offsetTop + line.offsetHeight > scrollTop && line.offsetTop < scrollTop + clientHeight;
    for (const row of this.rows) if (seen(row) && this.outdated(row)) this.paintRow(row);
    for (const row of this.listed.lines.values()) if (this.app.frames && seen(row)) this.listed.paint(row);
  }

  // Whether a row would look different than at the last call. Drawing it goes through all frames.
  outdated({ canvas, tracks, n, places }) {
    const [path, before] = [tracks.paths[n], this.drawn.get(canvas)];
    const now = [path, path.changes, JSON.stringify(places), tracks.colours[n], canvas.clientWidth, canvas.clientHeight, devicePixelRatio];
    this.drawn.set(canvas, now);
    return now.some((value, k) => value !== before?.[k]);
  }

  paintRow({ canvas, tracks, n, places }) {
    const [width, height, context] = [canvas.clientWidth, canvas.clientHeight, fresh(canvas)];
    const { xy, seen, state, first, step } = tracks.paths[n];
    const look = (value) => ({ thick: value & 1 ? 6 : 1.5, alpha: value & 1 ? 0.9 : 0.5, dashed: value >> 1 === DRAFT });
    const value = (t) => 2 * (state ? state[t] : FINAL) + Math.sign(seen[first + t * step]);
    context.fillStyle = "#ffb020";
    bars(context, tracks.frames, [width, height], (t) => doubted(tracks, n, t), (unsure) => (unsure ? { thick: height - 4, alpha: 0.4 } : null));
    context.fillStyle = tracks.colours[n];
    bars(context, tracks.frames, [width, height], value, (known) => (known >> 1 ? look(known) : null));
    this.paintError(context, tracks, n, width, height);
    const ends = places.filter(({ t, until }) => until > t).map(({ until }) => ({ t: until }));
    diamonds(context, tracks.frames, [width, height], [...ends, ...places]);
  }

  paintError(context, tracks, n, width, height) {
    if (!this.app.truth || tracks.truth[n] < 0) return;
    context.strokeStyle = "#ff7b72";
    context.lineWidth = 1.5;
    context.beginPath();
    let connected = false;
    for (let t = 0; t < tracks.frames; t += 1) {
      const error = errorOf(this.app.truth, tracks, n, t);
      if (error !== null) {
        const at = [across(t, tracks.frames, width), height - 2 - (Math.min(error, WORST) / WORST) * (height - 4)];
        if (connected) context.lineTo(...at);
        else context.moveTo(...at);
      }
      connected = error !== null;
    }
    context.stroke();
  }

  // Call this when another frame is shown.
  tick() {
    const { t, truth } = this.app;
    for (const { tracks, n, value } of truth ? this.rows : []) {
      const error = errorOf(truth, tracks, n, t);
      value.textContent = error === null ? "" : `${error.toFixed(1)} px`;
      value.title = error === null ? "" : "distance to the ground truth in this frame";
    }
    const first = this.root.querySelector("canvas");
    this.playhead.hidden = !first;
    if (!first) return;
    const { style } = this.playhead;
    style.left = `${first.offsetLeft + across(t, this.app.frames.count, first.clientWidth)}px`;
    style.height = `${(this.root.children.length - 1) * first.clientHeight}px`;
  }
}
