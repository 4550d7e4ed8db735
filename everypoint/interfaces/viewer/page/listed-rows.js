// The rows of objects and of layers of paint: colour, name, marks, and the frames that show each.

import { askName } from "./choice.js";
import { across, bars, diamonds, fresh, scrub } from "./timeline.js";

const SNAP_PX = 6; // within which a click goes to the frame of a mark

export class ListedRows {
  constructor(app) {
    Object.assign(this, { app, lines: new Map() }); // key -> its elements, and its latest row
  }

  // The elements of all rows.
  update() {
    this.lines = new Map(this.app.listed.flatMap((part) => part.rows.map((row) => {
      const entry = Object.assign(this.lines.get(row.key) ?? this.line(part, row.key), { row });
      const { line, name, eye, remove } = entry;
      const title = part.kind === "object" && /^\d+$/.test(row.name) ? `Object ${row.name}` : row.name;
      const hidden = part.hidden.has(row.key);
      name.firstChild.textContent = title;
      name.title = row.error || (row.stored ? `${title}, as the run has stored it` : row.fixed ? `${title} of the drawn mask beside the video` : `${title}: double-click to rename`);
      name.style.setProperty("--colour", row.colour);
      for (const [style, on] of Object.entries({ marked: part.on && part.chosen === row.key, off: hidden, failed: Boolean(row.error) })) line.classList.toggle(style, on);
      eye.title = eye.ariaLabel = `${hidden ? "Show" : "Hide"} ${title}`;
      remove.title = remove.ariaLabel = `Delete ${row.fixed ? "the marks of " : ""}${title}`;
      remove.disabled = !row.marks.length;
      return [row.key, entry];
    })));
    return [...this.lines.values()].map(({ line }) => line);
  }

  line(part, key) {
    const { app } = this;
    const line = document.getElementById("listed").content.firstElementChild.cloneNode(true);
    const [name, canvas, eye, remove] = line.querySelectorAll("button, canvas");
    line.classList.add(part.kind);
    name.addEventListener("click", () => part.choose(key));
    name.addEventListener("dblclick", () => this.rename(part, key));
    eye.addEventListener("click", () => part.hide(key));
    remove.addEventListener("click", () => part.remove(key));
    scrub(canvas, app);
    canvas.addEventListener("click", ({ offsetX }) => {
      const away = ({ t }) => Math.abs(across(t, app.frames.count, canvas.clientWidth) - offsetX);
      const [mark] = this.lines.get(key).row.marks.filter((one) => away(one) < SNAP_PX).sort((a, b) => away(a) - away(b));
      if (!mark) return;
      app.show(mark.t);
      part.choose(key);
    });
    return { line, name, canvas, eye, remove };
  }

  rename(part, key) {
    const { row, name } = this.lines.get(key) ?? {};
    if (row?.stored) this.app.say("Without its video, this cannot be renamed.", true);
    else if (row?.fixed) this.app.say("An object of a drawn mask is named by its number there.", true);
    else if (name?.isConnected) askName(row.name, name, (text) => part.rename(key, text));
  }

  paint({ canvas, row }) {
    const { count } = this.app.frames;
    const size = [canvas.clientWidth, canvas.clientHeight];
    const context = Object.assign(fresh(canvas), { fillStyle: row.colour });
    const present = new Uint8Array(count);
    for (const [first, end] of row.present) present.fill(1, first, end);
    bars(context, count, size, (t) => present[t], (on) => ({ thick: on ? 10 : 1.5, alpha: on ? 0.8 : 0.4, dashed: !row.final }));
    diamonds(context, count, size, row.marks);
  }
}
