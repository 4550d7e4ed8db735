// The page: what it shows. Panels, rows, the timeline and the line under the picture draw the state of `app`.

import { Actions } from "./actions.js";
import { Choice } from "./choice.js";
import { Curves } from "./curves.js";
import { Differences } from "./differences.js";
import { Objects } from "./objects.js";
import { Paint } from "./paint.js";
import { after } from "./player.js";
import { inGrid } from "./points.js";
import { Rows } from "./rows.js";
import { Supervision } from "./supervision.js";
import { Tasks } from "./tasks.js";
import { Timeline } from "./timeline.js";
import { Tools } from "./tools.js";
import { Videos } from "./videos.js";

const $ = (id) => document.getElementById(id);
const STEP = 120; // ms on a frame before its exact pixels are fetched: they would hold up the next frames
const [AHEAD, NEAR] = [24, 4]; // frames loaded ahead while the video plays, and while it does not: tracking needs the processor, too
const REST = 400; // ms on a frame, or with new in and out points, before tracks continue from there

const app = {
  video: 0, // its number
  about: null, // what the server tells about it
  document: null, // its points, objects and paint, which the server holds
  tool: "point", // or "object", or "paint"
  followed: 0, // tells the objects with which tracks were asked for
  length: 0, // frames of the whole video, of which only a range may be open
  t: 0,
  first: 0, // the in point
  last: 0, // the out point
  playing: false,
  boxing: false,
  trail: 12,
  frames: null,
  exact: null, // the same frames without loss, at the video's own size
  camera: null,
  shown: [], // presets, one panel each
  panels: [],
  results: new Map(), // preset -> its tracks
  truth: null,
  points: null,
  study: null, // what is measured of them
  asked: null, // { text, done }: the next click is an answer, and makes no point
  follower: null, // asks for their tracks
  step: {}, // the percent of the exact tracker's present step, and of what it has prepared for that
  stuck: null, // why these will never be final
  cuts: [], // the first frames of new shots, as far as they are known
  owns: new Map(), // model of a panel -> these tracks
  own: null, // those of the panel that was clicked last
  waiting: [], // points without a track there
  replaced: new Set(), // ids of presets' tracks that have been corrected or removed
  gridShown: true, // whether the tracks that the run has placed are drawn
  undrawn: new Set(), // ids of presets' tracks that are replaced or hidden
  marked: new Set(), // ids of the chosen tracks
  preset: null, // the one whose track was chosen last
  under: null, // the preset whose panel was clicked last
  depth: false, // whether panels of models show their pseudo-depth
  dense: new Map(), // model -> the images of its dense motion

  address: (rest) => app.about.address + rest,

  // The objects or the paint, if their tool is in use.
  get part() {
    return app.listed.find(({ on }) => on);
  },

  use(tool) {
    app.tool = tool;
    if (tool !== "point") app.marked = new Set();
    if (tool === "paint") app.objects.cutout = false; // which would cover it
    app.update();
  },

  showDepth(on) {
    app.depth = on;
    $("depth").ariaPressed = String(on);
    for (const panel of app.panels) panel.depthFrames = null;
    app.draw();
  },

  // The images of masks and paint that lie over the frames.
  overlays: () => [app.objects, ...app.paint.visible].map(({ images }) => images).filter(Boolean),

  // The motion model that answers in the panel of a preset; "" where the exact tracker does.
  modelOf: (preset) => (app.about.models.includes(preset) ? preset : ""),

  // Who answers in the panel that was clicked last, as the end of a text; empty if there is no choice.
  by() {
    const { models, tracker } = app.about;
    return models.length || tracker !== "quick" ? `, by ${app.points.model || tracker}` : "";
  },

  // ------------------------------------------------------------------------------------------------- frames

  // The number of frame t in the video, which is what people see.
  number: (t = app.t) => app.about.start + t * app.about.stride,

  // The frame with this number; null if it is not in use.
  frameOf(number) {
    const t = (number - app.about.start) / app.about.stride;
    return Number.isInteger(t) && t >= 0 && t < app.frames.count ? t : null;
  },

  // The frame on screen. Its exact pixels are fetched if it stands still and someone looks closely.
  picture(close) {
    const fine = close && !app.playing && !app.stepping && app.exact.at(app.t);
    return fine || app.frames.at(app.t);
  },

  show(t) {
    app.t = Math.min(Math.max(t, 0), app.frames.count - 1);
    clearTimeout(app.stepping);
    app.stepping = !app.exact.images.has(app.t) && setTimeout(() => {
      app.stepping = false;
      app.draw();
    }, STEP);
    app.frames.at(app.t); // is asked for before those that follow
    app.frames.prefetch(app.t, app.playing ? AHEAD : NEAR, app.first, app.last);
    for (const panel of app.panels) panel.colours?.prefetch(app.t, NEAR, app.first, app.last);
    if (app.playing) for (const images of app.overlays()) images.prefetch(app.t, NEAR, app.first, app.last);
    app.follower.turn(REST);
    videos.keep();
    app.draw();
  },

  play(on = !app.playing) {
    app.playing = on;
    document.body.classList.toggle("playing", on);
    $("chosen").setAttribute("aria-live", on ? "off" : "polite"); // do not read out every frame
    $("play").setAttribute("aria-label", on ? "Pause" : "Play");
    let due = performance.now();
    const next = (now) => {
      const t = after(app.t, app.first, app.last);
      const arrived = app.frames.at(t) && app.panels.every(({ colours, depths }) => [colours, depths, ...app.overlays()].every((layer) => !layer || layer.at(t)));
      if (now >= due && arrived) { // otherwise wait for it; no frame is skipped
        app.show(t);
        due = Math.max(due + 1000 / app.about.fps, now - 100);
      }
      app.next = requestAnimationFrame(next);
    };
    cancelAnimationFrame(app.next);
    if (on) app.next = requestAnimationFrame(next);
    else app.draw();
  },

  // Set the in and out points; without them the whole video is played and tracked.
  between(first = 0, last = app.frames.count - 1) {
    const within = (t) => Math.min(Math.max(t, 0), app.frames.count - 1);
    [app.first, app.last] = [within(first), within(last)];
    app.follower.again(REST); // a handle is still being dragged
    videos.keep();
    app.heard();
  },

  // ------------------------------------------------------------------------------------------------ drawing

  // Draw everything once, however often this is called before the next picture.
  draw() {
    if (app.drawing || !app.frames) return;
    app.drawing = requestAnimationFrame(() => {
      app.drawing = 0;
      for (const panel of app.panels) panel.draw();
      if (app.news) {
        timeline.paint();
        rows.paint();
        curves.paint();
      }
      app.news = false;
      rows.tick();
      timeline.tick();
      curves.tick();
      app.differences.tick();
      choice.draw();
      actions.labelling.draw();
      actions.exports.explain();
      tools.draw();
      app.objects.draw();
      app.paint.draw();
    });
  },

  // Call this when the choice has changed.
  update() {
    const { points } = app;
    points.model = app.modelOf(app.under);
    app.owns = new Map([points.model, ...app.panels.map(({ model }) => model)].map((model) => [model, points.tracks(model)]));
    app.own = app.owns.get(points.model);
    app.replaced = points.replaced;
    for (const tracks of app.results.values()) {
      const chosen = new Map(points.list.filter(({ colour }) => colour.startsWith("#")).map(({ id, colour }) => [id, colour]));
      tracks.colours = (tracks.given ??= tracks.colours).map((colour, n) => chosen.get(tracks.ids[n]) ?? colour);
    }
    app.heard();
    const drawn = [...app.results.values()].flatMap((tracks) => tracks.ids).filter((id) => !app.replaced.has(id));
    const present = new Set([...points.list.map((point) => point.id), ...drawn]);
    app.marked = new Set([...app.marked].filter((id) => present.has(id)));
    const mine = new Set(points.list.map(({ id }) => id));
    const automatic = drawn.filter((id) => inGrid(id) || !mine.has(id));
    app.undrawn = new Set([...app.replaced, ...(app.gridShown ? [] : automatic.filter((id) => !app.marked.has(id)))]);
    Object.assign($("grid"), { hidden: !automatic.length, ariaPressed: String(app.gridShown) });
    app.differences.update();
    supervision.update();
    for (const part of app.listed) part.update();
    rows.update();
    for (const button of $("tools").children) button.ariaPressed = String(button.id === app.tool);
    const { undo, redo, unsaved } = app.document.state;
    $("undo").disabled = !undo;
    $("redo").disabled = !redo;
    $("save").disabled = !unsaved || !app.about.file;
  },

  // Call this when the user's points have changed.
  edited() {
    app.document.commit();
    app.update();
    app.follower.again();
    videos.keep();
  },

  // Call this with the server's news of the document.
  synced(state) {
    const { points } = app;
    app.objects.state = state.objects;
    app.paint.state = state.paint;
    tasks.show(state.tasks);
    app.notice("unsaved-files", state.files?.join("\n"));
    app.notice("outdated", state.outdated ? "A run has changed these results. The page still shows the former ones." : "");
    if (![null, app.followed].includes(state.objects.followed)) { // occluded points stay with their objects
      app.followed = state.objects.followed;
      points.outdate();
    }
    if (state.cuts.length !== app.cuts.length) { // tracks end there
      app.cuts = state.cuts;
      points.untracked = true;
    }
    app.update();
    if (points.untracked) app.follower.again();
    points.untracked = false;
    videos.carry().catch(app.failed);
  },

  // Call this when the connection to the server has been lost, or has come back.
  connection({ offline, unsent }) {
    $("offline").hidden = !offline;
    $("unsent").hidden = !unsent;
    if (!offline) app.follower.again();
  },

  keep: () => videos.keep(),

  remember: () => videos.remember(),

  renew: () => videos.renew(),

  renameRow: () => rows.listed.rename(app.part, app.part.chosen),

  // Call this when more is known of their tracks.
  heard() {
    for (const own of app.owns.values()) own.truth = own.paths.map((path) => path.truth);
    app.waiting = app.points.own.filter((point) => !app.points.path(point).have);
    app.news = true;
    app.study.refresh();
    app.draw();
  },

  // Show what people wait for, or why there is nothing to wait for, until this is called without a text.
  busy(text = "", waiting = true) {
    $("busy").hidden = !text;
    $("busy").querySelector("progress").hidden = !waiting;
    $("busy").querySelector("p").textContent = text;
  },

  // The track of an id: that of the user, or of the preset in which it was chosen, or else of the panel that was clicked last.
  find: (id) => app.findIn(app.own, id),

  // The same with the user's tracks of one panel.
  findIn(own, id) {
    const presets = app.replaced.has(id) ? [] : app.shown.toSorted((a, b) => (b === app.preset) - (a === app.preset) || (b === app.under) - (a === app.under));
    const tracks = [own, ...presets.map((preset) => app.results.get(preset))].find((some) => some?.ids.includes(id));
    return tracks ? { tracks, n: tracks.ids.indexOf(id), id } : null;
  },

  // What the user calls a track.
  name: (id) => app.points.list.find((point) => point.id === id)?.name ?? id,

  say(text, bad = false) {
    const message = $("message");
    message.textContent = text;
    message.className = bad ? "bad" : "";
    message.hidden = false;
    clearTimeout(app.saying);
    app.saying = setTimeout(() => { message.hidden = true; }, Math.max(bad ? 9000 : 4000, 60 * text.length));
  },

  // Show a text over the picture until people close it, or until it changes.
  notice(id, text = "") {
    const { firstChild } = $(id);
    if (firstChild.textContent === text) return;
    firstChild.textContent = text;
    $(id).hidden = !text;
  },

  failed: (error) => app.say(error.message, !error.stopped),

  // Call this when the server has refused an image, for which playback would wait.
  refused(error) {
    app.play(false);
    app.failed(error);
  },
};

const rows = new Rows($("rows"), app);
const tasks = new Tasks($("tasks"), app);
const choice = new Choice($("chosen"), app);
const timeline = new Timeline(app);
const actions = new Actions(app, choice);
const curves = new Curves($("curves"), app);
const tools = new Tools(app, actions);
const supervision = new Supervision(app);
app.differences = new Differences(app);
app.objects = new Objects(app, actions);
app.paint = new Paint(app, actions);
app.listed = [app.objects, app.paint];
const videos = new Videos(app, () => {
  tasks.show([]);
  rows.clear();
  app.asked?.done(null);
  actions.colour(null);
});
Object.assign(app, { choose: actions.choose, click: actions.click, grid: actions.grid, drag: actions.labelling.put, fill: actions.fill, showPresets: (names) => videos.compare(names) });

actions.listen({ renew: app.renew, supervision: supervision.open, ...tools.buttons, ...app.objects.buttons, ...app.paint.buttons });
videos.list().catch(app.failed);
