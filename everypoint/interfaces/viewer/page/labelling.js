// The buttons and keys that label the chosen points in the frame on screen.

import { labelAt, rangeOf, reachOf, withOcclusion, withoutLabel, withVisible } from "./labels.js";
import { placeOf } from "./player.js";
import { same } from "./points.js";

const $ = (id) => document.getElementById(id);

const framesText = ([first, last]) => (first === last ? `frame ${first}` : `frames ${first} to ${last}`);

export class Labelling {
  constructor(app, actions) {
    Object.assign(this, { app, actions, last: null }); // the latest occlusions, with the labels before and after them
    this.buttons = { hide: () => this.hide(), alone: () => this.hide(true), confirm: this.confirm, unlabel: this.unlabel };
  }

  // The track that is chosen, if it is the only one.
  get found() {
    const { marked, asked, part, find } = this.app;
    return marked.size === 1 && !asked && !part ? find([...marked][0]) : null;
  }

  // Those of a track. One of a preset has only its query.
  labelsOf({ tracks, n, id }) {
    const [t, x, y] = tracks.queries?.[n] ?? [];
    return this.app.points.list.find((point) => point.id === id)?.labels ?? [this.actions.label(x, y, t)];
  }

  // Give a track other labels. That of a preset becomes a point of the user.
  set({ tracks, n, id }, labels) {
    const { app } = this;
    app.marked = new Set([id]);
    const path = tracks.paths[n];
    if (app.points.grid.has(id) && !app.points.hasGrid) app.points.includeGrid(tracks);
    if (app.points.list.some((point) => point.id === id)) app.points.correct(id, labels, path);
    else this.actions.add([{ labels, replaces: id, path }]);
  }

  // Put the point of a track at (x, y) in this frame.
  put = (found, x, y) => {
    this.set(found, withVisible(this.labelsOf(found), this.actions.label(x, y), this.app.length));
  };

  // Mark the chosen points as occluded as far as their next visible label, or in this frame alone.
  // The same key again takes that back.
  hide(alone = false) {
    const { app, found } = this;
    const t = app.number();
    if (this.takeBack([t, alone])) return;
    const reach = (labels) => (alone ? [t, t] : reachOf(labels, t, app.length));
    if (found && this.labelsOf(found)[0].t === t) throw new Error("This is the query frame of the track. Go to another frame, or remove the point.");
    const range = found && reach(this.labelsOf(found));
    const changes = this.labelAll("occluded", (_, labels) => labels[0].t !== t && withOcclusion(labels, reach(labels)), "this is the query frame");
    if (changes.size) this.last = { press: [t, alone], chosen: [...app.marked], changes };
    if (found) app.say(`${changes.size ? "Marked" : "Already marked"} as occluded in ${framesText(range)}.`);
  }

  // Take the latest occlusions back if this press repeats theirs, and their points are as it has left them.
  takeBack(press) {
    const { app, last } = this;
    if (!last || !same(last.press, press) || !same(last.chosen, [...app.marked])) return false;
    if (![...last.changes].every(([id, { after }]) => same(after, this.labelsOf(app.find(id))))) return false;
    this.relabel(last.chosen.map(app.find), ({ id }, labels) => last.changes.get(id)?.before ?? labels);
    app.say(last.changes.size > 1 ? "The occlusions are taken back." : "The occlusion is taken back.");
    return true;
  }

  // Label the point as visible where it is shown. If that is outside the frame, the next click places it.
  confirm = async () => {
    const { app, found } = this;
    if (!found) {
      this.labelAll("visible", ({ tracks, n }, labels) => {
        const [x, y] = placeOf(tracks, n, app.t);
        return app.camera.contains(x, y) && withVisible(labels, this.actions.label(x, y), app.length);
      }, "not shown in this frame");
      return;
    }
    const [x, y] = placeOf(found.tracks, found.n, app.t);
    const xy = app.camera.contains(x, y) ? [x, y] : await this.actions.clicked(`Click where ${app.name(found.id)} is.`);
    const now = app.find(found.id); // it may have been edited meanwhile
    if (now && xy) this.put(now, ...xy);
  };

  // Let the next click label a point that has no position in the open frames.
  placeLost = async (id) => {
    const { app, app: { points } } = this;
    const find = () => points.all.find((point) => point.id === id);
    const xy = await this.actions.clicked(`Click where ${find().name} is.`);
    if (!xy || app.points !== points || !find()) return; // it may have been deleted meanwhile
    app.marked = new Set([id]);
    points.correct(id, withVisible(find().labels, this.actions.label(...xy), app.length));
  };

  // Give each chosen track the labels how(track, labels). Where that is false, tell the reason. Returns the changes.
  labelAll(kind, how, reason) {
    const { app } = this;
    const chosen = [...app.marked].map(app.find).filter(Boolean);
    if (!chosen.length) throw new Error(app.asked ? "A click is still awaited. Esc ends that." : `Select a point first, to label it as ${kind}.`);
    const { changes, left } = this.relabel(chosen, how);
    const exceptions = left.length ? ` Not ${left.slice(0, 3).join(", ")}${left.length > 3 ? " and others" : ""}: ${reason}.` : "";
    app.say(`Labelled ${chosen.length - left.length} of ${chosen.length} points as ${kind}.${exceptions}`, left.length > 0);
    return changes;
  }

  // Give tracks the labels how(track, labels) in one edit, and choose them. Returns the changes { before, after } by id,
  // and the names of the tracks that are left because `how` is false for them.
  relabel(tracks, how) {
    const { app } = this;
    const [ids, changes, left] = [[], new Map(), []];
    app.points.together(() => {
      for (const found of tracks) {
        const before = this.labelsOf(found);
        const after = how(found, before);
        if (!after) left.push(app.name(found.id));
        app.marked = new Set([found.id]);
        if (after && after !== before) this.set(found, after);
        const [id] = app.marked; // a preset's track has a new one now
        if (after && after !== before) changes.set(id, { before, after });
        ids.push(id);
      }
      app.marked = new Set(ids);
    });
    return { changes, left };
  }

  // Delete the label that decides this frame.
  unlabel = () => this.set(this.found, withoutLabel(this.labelsOf(this.found), this.app.number()));

  // Offer what can be done. That depends on the labels, and not on what the tracker shows.
  draw() {
    const { app, found } = this;
    const t = app.number();
    for (const id of Object.keys(this.buttons)) $(id).hidden = !found;
    if (!found) return;
    const labels = this.labelsOf(found);
    const label = labelAt(labels, t);
    const [x, y] = placeOf(found.tracks, found.n, app.t);
    $("hide").textContent = t < labels[0].t ? "Occluded up to here" : "Occluded from here on";
    $("hide").title = `Mark ${framesText(reachOf(labels, t, app.length))} (H)`;
    $("hide").disabled = $("alone").disabled = label === labels[0];
    $("confirm").textContent = app.camera.contains(x, y) ? "Visible here" : "Place here";
    $("confirm").disabled = Boolean(label?.visible);
    $("unlabel").disabled = !label || label === labels[0];
    $("unlabel").title = label ? `Delete the label "${label.visible ? "visible" : "occluded"}" of ${framesText(rangeOf(label))}` : "This frame has no label";
  }
}
