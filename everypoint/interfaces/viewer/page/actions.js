// What people can do: with the pointer, the buttons and the keys.

import { Exports, query } from "./exports.js";
import { Images } from "./images.js";
import { Labelling } from "./labelling.js";
import { placeOf } from "./player.js";
import { templatesOf } from "./points.js";
import { get, post, send } from "./server.js";

const ALONG = 8; // points along the longer side of a box

const $ = (id) => document.getElementById(id);

export class Actions {
  constructor(app, choice) {
    const exports = new Exports(app, this.ask);
    Object.assign(this, { app, choice, exports, export: exports.run, labelling: new Labelling(app, this) });
    app.placeLost = this.labelling.placeLost;
  }

  // ------------------------------------------------------------------------------------------------- pointer

  choose = (id, more = false, preset = null) => {
    const { app } = this;
    app.use("point");
    app.preset = preset;
    const others = more ? [...app.marked] : [];
    app.marked = new Set(others.includes(id) ? others.filter((other) => other !== id) : [...others, id]);
    app.update();
  };

  // Track the pixel at (x, y) of this frame, or mark it as inside or outside an object.
  click = (x, y, outside = false) => {
    const { asked, objects } = this.app;
    if (asked) asked.done([x, y]);
    else if (objects.on) objects.mark({ x, y, inside: !outside && !objects.excluding });
    else if (this.app.tool === "point") this.add([{ labels: [this.label(x, y)] }]);
  };

  // Wait for a click on the picture: [x, y], or null after Escape. If it is optional, also "skip", "undo" or "redo".
  clicked(text, more = {}) {
    const { app } = this;
    app.asked?.done(null);
    return new Promise((resolve) => {
      const done = (xy) => {
        app.asked = null;
        app.draw();
        resolve(xy);
      };
      Object.assign(app, { marked: new Set(), asked: { text: `${text} Esc ends.`, done, ...more } }).update();
    });
  }

  // Track a grid of points between two corners, or mark the object there.
  grid = ([x0, y0], [x1, y1]) => {
    this.box(false);
    if (this.app.objects.on) {
      this.app.objects.mark({ x: x0, y: y0, x2: x1, y2: y1 });
      return;
    }
    const [width, height] = [Math.abs(x1 - x0), Math.abs(y1 - y0)];
    const step = Math.max(width, height) / ALONG;
    const [columns, rows] = [width, height].map((side) => Math.max(1, Math.round(side / step)));
    this.several(Array.from({ length: columns * rows }, (_, k) => {
      const [right, down] = [((k % columns) + 0.5) / columns, (Math.floor(k / columns) + 0.5) / rows];
      return [Math.min(x0, x1) + right * width, Math.min(y0, y1) + down * height];
    }));
  };

  // Track a grid of points on the mask of this frame.
  mask = async () => {
    const { app } = this;
    const { t, points } = app;
    const positions = await get(app.address(`/mask/${t}`));
    if (app.points === points) this.several(positions, t); // otherwise another video was opened
  };

  // Track positions (x, y) of frame t, or (x, y, t). Neighbours get similar colours.
  several(positions, t = this.app.t) {
    const share = (axis) => {
      const values = positions.map((position) => position[axis]);
      const [low, high] = [Math.min(...values), Math.max(...values)];
      return (position) => (position[axis] - low) / Math.max(high - low, 1);
    };
    const [right, down] = [share(0), share(1)];
    this.add(positions.map((position) => ({
      labels: [this.label(...position, t)],
      colour: `hsl(${Math.round(300 * right(position))} 90% ${Math.round(74 - 24 * down(position))}%)`,
    })));
  }

  label(x, y, t = this.app.t) {
    return { t: this.app.number(t), x: Math.fround(x), y: Math.fround(y), visible: true }; // as it comes back from the file
  }

  add(points) {
    const { app } = this;
    app.tool = "point";
    app.marked = new Set(app.points.add(points));
    app.update();
  }

  // ----------------------------------------------------------------------------------------- buttons and keys

  // Go to where a label helps the most points, among the user's points and the chosen tracks. From there, go to the next best frame.
  doubt = async () => {
    const { app, app: { t, points } } = this;
    if (this.doubting) return;
    const sent = app.study.sent([...app.marked]);
    this.doubting = sent.points.length && app.document.during(async () => (await post(app.address("/uncertain"), sent)).json());
    $("doubt").ariaBusy = "true";
    let proposed;
    try {
      proposed = await this.doubting || [];
    } finally {
      this.doubting = $("doubt").ariaBusy = null;
    }
    if (app.points !== points) return; // another video was opened
    if (app.t !== t && !app.playing) {
      app.say("You have gone to another frame meanwhile. Press N again.");
      return;
    }
    const next = proposed[(proposed.findIndex((other) => other.t === t) + 1) % proposed.length];
    const found = next && app.find(app.points.find(next.name)?.id ?? next.name);
    if (!found) {
      app.say("No frame has low confidence.");
      return;
    }
    app.camera.centre(...placeOf(found.tracks, found.n, next.t));
    app.camera.move(0, 0);
    app.play(false);
    app.show(next.t);
    this.choose(found.id, false, app.preset);
  };

  remove = () => {
    const { app } = this;
    if (app.objects.selected) app.objects.unmark();
    else if (app.part) app.part.remove(app.part.chosen);
    else app.points.remove(app.marked);
  };

  box = (on = !this.app.boxing) => {
    this.app.boxing = on;
    $("box").setAttribute("aria-pressed", String(on));
    this.app.draw();
  };

  trails = () => {
    const { app } = this;
    app.trail = app.trail ? 0 : 12;
    $("trails").setAttribute("aria-pressed", String(app.trail > 0));
    app.draw();
  };

  toggleGrid = () => {
    const { app } = this;
    app.gridShown = !app.gridShown;
    app.update();
  };

  // Show or hide the pseudo-depth of the models. If none of them has a panel, the first gets one.
  depth = async () => {
    const { app } = this;
    const { depths = [] } = app.about;
    if (!depths.length) return;
    app.showDepth(!app.depth);
    if (app.depth && !app.shown.some((name) => depths.includes(name))) await app.showPresets([...app.shown, depths[0]]);
    app.remember();
  };

  // Colour every pixel of this frame, and show where these pixels are in the others.
  dense = async () => {
    const { app } = this;
    this.colour(this.coloured ? null : { address: app.address(`/dense/${app.t}`), asked: new Set() });
    await this.fill();
  };

  // Get the colours that panels lack, each from its own method.
  fill = async () => {
    const { app, coloured } = this;
    for (const model of coloured ? app.owns.keys() : []) {
      if (coloured.asked.has(model)) continue;
      coloured.asked.add(model);
      try {
        await app.document.during(() => get(coloured.address + query(model)));
      } catch (error) {
        if (this.coloured === coloured) this.colour(null);
        throw error;
      }
      if (this.coloured !== coloured) return; // something else was asked for meanwhile
      app.dense.set(model, new Images(app.frames.count, (t) => `${coloured.address}/${t}.png${query(model)}`, app.draw, app.refused));
      app.draw();
    }
  };

  // From now on the colours of this frame are wanted, or none.
  colour(wanted) {
    this.coloured = wanted;
    this.app.dense.clear();
    $("dense").setAttribute("aria-pressed", String(wanted !== null));
    this.app.draw();
  }

  save = async () => {
    const { app } = this;
    if (app.about.notice) throw new Error(app.about.notice);
    if ($("save").disabled) return;
    const { about } = app;
    if (about.outside && !about.confirmed) {
      $("outside-dialog").querySelector("code").textContent = about.folder;
      about.confirmed = await this.ask($("outside-dialog")) === "save";
      if (!about.confirmed || app.about !== about) return;
    }
    const templates = templatesOf(app.points.all);
    const keeping = templates.length && post(app.address("/templates"), Object.fromEntries(templates));
    const [{ saved, notes }] = await Promise.all([app.document.command("save", { outside: Boolean(about.confirmed) }), keeping]);
    const { list, grid, hasGrid } = app.points;
    const warning = list.length && grid.size && !hasGrid ? [`The next run tracks only your points, instead of the grid of ${grid.size}.`] : [];
    app.say([saved.length ? `Saved in ${saved.join(" and ")}` : "Saved", ...warning, ...notes].join("\n"));
  };

  // Take the points of the file that was chosen. They replace those of the same names.
  open = async () => {
    const { app, app: { points } } = this;
    const [file] = $("labels").files;
    if (!file) return;
    const sending = send(app.address(`/labels?name=${encodeURIComponent(file.name)}`), file);
    const answer = await app.document.during(() => sending.finally(() => { $("labels").value = ""; }));
    const { points: found, notes } = await answer.json();
    if (app.points !== points) return; // another video was opened
    points.take(found);
    const firsts = found.flatMap(({ id }) => points.find(id)?.places[0].t ?? []);
    if (firsts.length && app.t < Math.min(...firsts)) app.show(Math.min(...firsts));
    app.say([`${found.length} point${found.length > 1 ? "s" : ""} from ${file.name}`, ...notes].join(". "));
  };

  python = async () => {
    const { app } = this;
    const text = await (await app.document.during(() => post(app.address("/python"), app.study.sent([])))).text();
    const dialog = $("python-dialog");
    dialog.querySelector("pre").textContent = text;
    if (await this.ask(dialog) === "copy") {
      await navigator.clipboard.writeText(text);
      this.app.say("Copied");
    }
  };

  // The value of the button that closes a dialog; empty for Escape.
  ask(dialog) {
    dialog.returnValue = "";
    dialog.showModal();
    return new Promise((done) => {
      dialog.addEventListener("close", () => done(dialog.returnValue), { once: true });
    });
  }

  // Zoom to the chosen point, or to the middle.
  zoom(factor) {
    const { app } = this;
    const found = app.find([...app.marked][0]);
    if (found && factor > 1) app.camera.centre(...placeOf(found.tracks, found.n, app.t));
    app.camera.zoomAt(app.panels[0].canvas, factor);
    app.draw();
  }

  // Cancel a drag. Without one, choose nothing; if nothing was chosen, clear the in and out points.
  escape = () => {
    const { app } = this;
    if (app.panels.filter((panel) => panel.abort()).length) return;
    if (!app.marked.size && !app.boxing && !app.asked && !app.part) app.between();
    app.use("point");
    app.asked?.done(null);
    app.marked = new Set();
    this.box(false);
    app.update();
  };

  undo = () => this.revise("undo");

  redo = () => this.revise("redo");

  // Body decides itself what undo and redo mean while it waits for a click.
  revise(command) {
    const { asked, document } = this.app;
    return asked?.optional ? asked.done(command) : document.command(command);
  }

  key(event) {
    const { app } = this;
    const control = event.ctrlKey || event.metaKey;
    const step = event.shiftKey ? 10 : 1;
    const keys = control ? {
      z: event.shiftKey ? this.redo : this.undo, y: this.redo, s: this.save,
    } : {
      arrowleft: () => app.show(app.t - step), arrowright: () => app.show(app.t + step),
      home: () => app.show(0), end: () => app.show(app.frames.count - 1),
      " ": () => app.play(), h: () => (app.objects.on ? app.objects.end() : this.labelling.hide(event.shiftKey)), v: this.labelling.confirm, f2: () => (app.part ? app.renameRow() : this.choice.rename()), delete: this.remove, backspace: this.remove,
      i: () => app.between(app.t, app.t > app.last ? undefined : app.last), o: () => app.between(app.t < app.first ? 0 : app.first, app.t),
      b: () => this.box(), m: () => app.objects.toggle(), c: app.objects.preview, n: this.doubt, t: this.trails, g: this.toggleGrid, x: app.differences.toggle, d: this.dense, p: this.depth, e: this.export, "?": () => this.ask($("help-dialog")),
      "+": () => this.zoom(1.5), "=": () => this.zoom(1.5), "-": () => this.zoom(1 / 1.5), 0: () => this.zoom(0),
      escape: this.escape,
    };
    return keys[event.key.toLowerCase()];
  }

  // more: what further buttons do, by their ids.
  listen(more) {
    const { app } = this;
    const guarded = (act) => async () => {
      if (!app.frames) return;
      try {
        await act();
      } catch (error) {
        app.failed(error);
      }
    };
    const buttons = {
      back: () => app.show(app.t - 1), on: () => app.show(app.t + 1), play: () => app.play(), remove: this.remove,
      box: () => this.box(), mask: this.mask, trails: this.trails, grid: this.toggleGrid, differences: app.differences.toggle, dense: this.dense, depth: this.depth, undo: this.undo, redo: this.redo,
      point: () => app.use("point"), doubt: this.doubt, open: () => $("labels").click(), python: this.python, export: this.export, save: this.save, help: () => this.ask($("help-dialog")),
    };
    for (const [id, act] of Object.entries({ ...buttons, ...this.labelling.buttons, ...more })) $(id).addEventListener("click", guarded(act));
    addEventListener("click", (event) => {
      if (event.detail) event.target.closest("button")?.blur(); // after a click of the mouse, the space bar plays again
    });
    for (const button of document.querySelectorAll(".cancel")) button.addEventListener("click", () => button.closest("dialog").close());
    $("labels").addEventListener("change", guarded(this.open));
    addEventListener("keydown", (event) => {
      const saves = this.key(event) === this.save;
      if (document.querySelector("dialog[open]") || (event.target.matches("select, .rename") && !saves)) return;
      if (saves) event.target.blur(); // which accepts a name that is being typed
      if (event.key === " " && event.target.matches("button")) return; // it presses the button
      const act = this.key(event);
      if (!act || event.altKey) return;
      event.preventDefault();
      guarded(act)();
    });
  }
}
