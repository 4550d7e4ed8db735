// The buttons and keys that label the chosen points in the frame on screen.

import { labelAt, rangeOf, reachOf, withOcclusion, withoutLabel, withVisible } from "./labels.js";
import { placeOf } from "./player.js";
import { same } from "./points.js";

const $ = (id) => document.getElementById(id);

export class Labelling {
  constructor(app, actions) {
    Object.assign(this, { app, actions, last: null }); // the latest occlusion, with the labels before and after it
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
    return this.app.points.list.find((point) => point.id === id)?.places ?? [{ t, x, y, visible: true }];
  }

  // Give a track other labels. That of a preset becomes a point of the user.
  set({ tracks, n, id }, places) {
    const { app } = this;
    app.marked = new Set([id]);
    const path = tracks.paths[n];
    if (app.points.grid.has(id) && !app.points.hasGrid) app.points.includeGrid(tracks);
    if (app.points.list.some((point) => point.id === id)) app.points.correct(id, places, path);
    else this.actions.add([{ places, replaces: id, path }]);
  }

  // Put the point of a track at (x, y) in this frame.
  put = (found, x, y) => {
    this.set(found, withVisible(this.labelsOf(found), this.actions.place(x, y), this.app.frames.count));
  };

  // The frames of a range as people count them.
  frames([first, last]) {
    const { number } = this.app;
    return first === last ? `frame ${number(first)}` : `frames ${number(first)} to ${number(last)}`;
  }

  // Mark the point as occluded as far as its next visible label, or in this frame alone. The same key again takes that back.
  hide(alone = false) {
    const { app, app: { t }, found, last } = this;
    if (!found) {
      this.labelAll("occluded", (_, labels) => labels[0].t !== t && withOcclusion(labels, alone ? [t, t] : reachOf(labels, t, app.frames.count)), "this is the query frame");
      return;
    }
    const before = this.labelsOf(found);
    if (before[0].t === t) throw new Error("This is the query frame of the track. Go to another frame, or remove the point.");
    if (last && same(last.press, [found.id, t, alone]) && same(last.after, before)) {
      this.set(found, last.before);
      app.say("The occlusion is taken back.");
      return;
    }
    const range = alone ? [t, t] : reachOf(before, t, app.frames.count);
    const after = withOcclusion(before, range);
    if (after !== before) {
      this.set(found, after);
      this.last = { press: [[...app.marked][0], t, alone], before, after };
    }
    app.say(`${after === before ? "Already marked" : "Marked"} as occluded in ${this.frames(range)}.`);
  }

  // Label the point as visible where it is shown. If that is outside the frame, the next click places it.
  confirm = async () => {
    const { app, found } = this;
    if (!found) {
      this.labelAll("visible", ({ tracks, n }, labels) => {
        const [x, y] = placeOf(tracks, n, app.t);
        return app.camera.contains(x, y) && withVisible(labels, this.actions.place(x, y), app.frames.count);
      }, "not shown in this frame");
      return;
    }
    const [x, y] = placeOf(found.tracks, found.n, app.t);
    const xy = app.camera.contains(x, y) ? [x, y] : await this.actions.clicked(`Click where ${app.name(found.id)} is.`);
    const now = app.find(found.id); // it may have been edited meanwhile
    if (now && xy) this.put(now, ...xy);
  };

  // Give each of several chosen tracks the labels how(track, labels), in one edit. Where that is false, tell the reason.
  labelAll(kind, how, reason) {
    const { app } = this;
    const chosen = [...app.marked].map(app.find).filter(Boolean);
    if (!chosen.length) throw new Error(app.asked ? "A click is still awaited. Esc ends that." : `Select a point first, to label it as ${kind}.`);
    const [ids, left] = [[], []];
    app.points.together(() => {
      for (const found of chosen) {
        const before = this.labelsOf(found);
        const after = how(found, before);
        if (!after) left.push(app.name(found.id));
        if (after && after !== before) this.set(found, after);
        ids.push(...(after && after !== before ? app.marked : [found.id]));
      }
      app.marked = new Set(ids);
    });
    const exceptions = left.length ? ` Not ${left.slice(0, 3).join(", ")}${left.length > 3 ? " and others" : ""}: ${reason}.` : "";
    app.say(`Labelled ${chosen.length - left.length} of ${chosen.length} points as ${kind}.${exceptions}`, left.length > 0);
  }

  // Delete the label that decides this frame.
  unlabel = () => this.set(this.found, withoutLabel(this.labelsOf(this.found), this.app.t));

  // Offer what can be done. That depends on the labels, and not on what the tracker shows.
  draw() {
    const { app, app: { t }, found } = this;
    for (const id of Object.keys(this.buttons)) $(id).hidden = !found;
    if (!found) return;
    const labels = this.labelsOf(found);
    const label = labelAt(labels, t);
    const [x, y] = placeOf(found.tracks, found.n, t);
    $("hide").textContent = t < labels[0].t ? "Occluded up to here" : "Occluded from here on";
    $("hide").title = `Mark ${this.frames(reachOf(labels, t, app.frames.count))} (H)`;
    $("hide").disabled = $("alone").disabled = label === labels[0];
    $("confirm").textContent = app.camera.contains(x, y) ? "Visible here" : "Place here";
    $("confirm").disabled = Boolean(label?.visible);
    $("unlabel").disabled = !label || label === labels[0];
    $("unlabel").title = label ? `Delete the label "${label.visible ? "visible" : "occluded"}" of ${this.frames(rangeOf(label))}` : "This frame has no label";
  }
}
