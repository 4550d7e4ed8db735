// Opens videos, and the presets that are shown with them. The server keeps where people have left each one.

import { Document } from "./document.js";
import { Follower } from "./follow.js";
import { Guesses } from "./guesses.js";
import { Images } from "./images.js";
import { Camera, Panel } from "./panel.js";
import { readTracks } from "./player.js";
import { Points, same } from "./points.js";
import { get, post } from "./server.js";
import { Study } from "./study.js";

const EXACT = 24; // frames that are held without loss; one of 4K takes 33 MB
const STILL = 300; // ms without a change before it is kept

const $ = (id) => document.getElementById(id);

const pause = (milliseconds) => new Promise((done) => { setTimeout(done, milliseconds); });

// Name the presets that answer in the panel of a preset without a model, where they differ from it.
function borrowedBy(preset, tracker) {
  if (tracker === "quick") return preset === "quick" ? "" : "clicks and Dense by quick";
  const parts = [preset !== tracker && `clicks by ${tracker}`, preset !== "quick" && "Dense by quick"];
  return parts.filter(Boolean).join(", ");
}

export class Videos {
  // cleared() is called before another video is shown.
  constructor(app, cleared) {
    Object.assign(this, { app, cleared, opening: 0, pending: null, kept: null, compared: history.state?.compared ?? [] });
    app.depth = history.state?.depth ?? false;
    this.opened = new Map(); // number of a video -> what it needs to be shown again as it was
    addEventListener("pagehide", () => this.flush({ keepalive: true }));
    addEventListener("beforeunload", (event) => { if (this.unsafe && !this.renewing) event.preventDefault(); });
    document.addEventListener("visibilitychange", () => app.document?.plan(0));
    for (const button of $("notices").querySelectorAll("button[aria-label]")) button.addEventListener("click", () => { button.parentElement.hidden = true; });
    addEventListener("resize", () => { if (app.about) this.arrange(); });
  }

  async list() {
    const { videos, programs } = await get("videos");
    const choice = $("video");
    choice.replaceChildren(...videos.map((name, number) => new Option(name, number)));
    choice.classList.toggle("alone", videos.length < 2);
    choice.disabled = videos.length < 2;
    $("format").replaceChildren(...Object.entries(programs).map(([label, formats]) => {
      const group = Object.assign(document.createElement("optgroup"), { label });
      group.append(...Object.entries(formats).map(([name, about]) => new Option(`${about} · ${name}`, name)));
      return group;
    }));
    choice.addEventListener("change", () => {
      location.hash = choice.value;
      choice.blur(); // the arrow keys step through frames again
    });
    const choose = () => {
      const number = Number(location.hash.slice(1)) || 0;
      choice.selectedIndex = Math.min(number, videos.length - 1);
      document.title = `${videos[choice.selectedIndex]} · everypoint`;
      this.open(choice.selectedIndex);
    };
    addEventListener("hashchange", choose);
    choose();
  }

  // Show a video as soon as its first frame is there; until then the last one stays.
  async open(number) {
    const { app } = this;
    this.opening = number;
    app.busy("Reading the video …");
    try {
      let about = await get(`videos/${number}`);
      for (; about.stage === "reading" && this.opening === number; about = await get(`videos/${number}`)) await pause(50);
      if (this.opening !== number) return;
      if (about.stage === "failed") this.close();
      else await this.start(number, about);
      if (this.opening === number) app.busy(about.error, false);
    } catch (error) {
      if (this.opening === number) app.busy();
      app.failed(error);
    }
  }

  // Show no video.
  close() {
    this.leave();
    Object.assign(this.app, { about: null, frames: null, panels: [] });
    $("panels").replaceChildren();
    document.body.classList.add("empty");
  }

  async start(number, about) {
    const { app } = this;
    const [truth, saved, state] = await Promise.all([
      get(`${about.address}/truth`), get(`${about.address}/opening`), post(`${about.address}/document`, {}).then((answer) => answer.json()),
    ]);
    if (this.opening !== number) return;
    this.leave();
    const images = (kind, suffix, held) => new Images(about.frames, (t) => `${about.address}/${kind}/${t}.${suffix}`, app.draw, app.refused, held);
    const last = about.frames - 1;
    const { t = 0, between = [0, last], study: curves, hidden } = this.opened.get(number)?.view ?? saved.kept ?? {};
    const earlier = this.opened.get(number)?.address === about.address ? this.opened.get(number) : null;
    const guesses = earlier?.guesses ?? new Guesses(about, !about.presets.length); // a run has left such points out
    const points = new Points(about, guesses, app.edited, saved.made);
    const study = new Study(app, points, curves);
    Object.assign(app, {
      video: number, about, length: saved.length, tool: "point", followed: 0, t, first: Math.min(between[0], last), last: Math.min(between[1], last), camera: new Camera(about.size),
      frames: images("frames", "jpg"), exact: images(about.shrunk ? "originals" : "frames", "png", EXACT),
      shown: [], panels: [], under: null, results: new Map(), truth: truth && readTracks(truth), marked: new Set(), points, study, cuts: [], stuck: null,
      follower: new Follower((signal) => this.ask(signal), (answer) => this.hear(answer), app.failed),
    });
    points.beside = about.presets.length > 0;
    app.document = new Document(app, { point: points, measure: study, object: app.objects, paint: app.paint });
    for (const part of app.listed) part.clear(hidden?.[part.kind]);
    this.cleared();
    document.body.classList.remove("empty");
    $("frame").max = last;
    $("panels").style.setProperty("--aspect", about.aspect ?? 1);
    $("depth").hidden = !about.depths?.length;
    $("mask").hidden = !about.mask;
    $("offline").hidden = true;
    for (const [id, text] of [["missing", about.notice], ["damaged", about.problems?.join("\n")], ["elsewhere", saved.elsewhere?.join("\n")]]) {
      app.notice(id);
      app.notice(id, text);
    }
    $("where").textContent = about.file ? `Save writes to ${about.folder ?? about.file}${about.outside ? ", outside the opened project" : ""}` : "Nothing can be saved for this video";
    $("where").classList.toggle("warn", Boolean(about.outside));
    $("save").title = about.file ? "Save points, objects and paint beside the video (Ctrl+S)" : about.notice || "Nothing can be saved beside this video";
    this.listPresets();
    if ([...$("format").options].some(({ value }) => value === saved.export?.kind)) $("format").value = saved.export.kind;
    $("project").value ||= saved.export?.project ?? "";
    app.document.hear(state);
    app.show(t);
    this.kept = this.state;
    const preset = about.presets.find(({ name }) => name === about.tracker) ?? about.presets[0];
    const compared = this.compared.filter((name) => about.presets.some((other) => other.name === name));
    const shown = compared.length || !preset ? compared : [preset.name];
    app.showDepth(app.depth && shown.some((name) => about.depths?.includes(name)));
    this.remember();
    await this.showPresets(shown);
  }

  // Show the points that have no visible label in the open frames where tracking them from their labels leads.
  async carry() {
    const { app, app: { points } } = this;
    const wanted = points.all.filter(points.guesses.needsGuess);
    if (!wanted.length || this.carrying === points) return;
    this.carrying = points;
    if (wanted.some(({ places }) => !places.length)) app.say("Tracking the saved points to these frames …");
    const sent = { points: wanted.map(({ name, labels }) => ({ id: name, places: labels })) };
    const { guesses, note } = await post(app.address("/carried"), sent).then((answer) => answer.json(), (error) => ({ guesses: [], note: error.message }));
    points.guess(wanted, new Map(guesses));
    if (this.carrying === points) this.carrying = null;
    if (app.points !== points) return; // another video was opened
    app.say(note);
    app.synced(app.document.state);
  }

  // Load the page again, with the results as they are now. The server has all edits by then, and keeps them.
  async renew() {
    await this.app.document.queue;
    this.renewing = true;
    location.reload();
  }

  // Remember the video that was shown until now.
  leave() {
    const { app } = this;
    if (!app.frames) return;
    app.play(false);
    this.flush();
    app.follower.stop();
    app.document.close();
    this.opened.set(app.video, { view: this.state, document: app.document, address: app.about.address, guesses: app.points.guesses });
  }

  // ------------------------------------------------------------------------------------------------- tracks

  // Ask for news of the user's tracks.
  async ask(signal) {
    const { app } = this;
    const { t, first, last, points } = app;
    const asked = [...app.owns.keys()].flatMap((model) => points.own.map((point) => ({ point, model, path: points.path(point, model) })));
    if (!asked.length) return null;
    const sent = asked.map(({ point, model, path }) => ({ id: point.id, places: point.places, ...model && { model }, have: path.have }));
    const answer = await (await post(app.address("/follow"), { t, first, last, points: sent }, { signal })).json();
    const key = ({ id, model = "" }) => JSON.stringify([id, model]);
    const paths = new Map(asked.map(({ path }, k) => [key(sent[k]), path]));
    for (const news of signal.aborted ? [] : answer.points) paths.get(key(news)).add(news, app.about.size);
    return answer;
  }

  hear(answer) {
    const { app } = this;
    if (answer?.error && answer.error !== app.stuck) app.failed(new Error(answer.error));
    for (const [model, reason] of Object.entries(answer?.failures ?? {})) this.withdrawModel(model, reason).catch(app.failed);
    app.stuck = answer?.error ?? null;
    app.step = { percent: answer?.percent, prepared: answer?.prepared };
    app.heard();
  }

  // ------------------------------------------------------------------------------------------------ keeping

  // Let the server keep the view, when nothing has changed for a while.
  keep() {
    clearTimeout(this.pending);
    this.pending = setTimeout(() => this.flush(), STILL);
  }

  flush(options) {
    const { app } = this;
    if (this.pending === null) return;
    clearTimeout(this.pending);
    this.pending = null;
    if (same(this.kept, this.state)) return; // who only looks leaves nothing
    this.kept = this.state;
    post(app.address("/kept"), this.kept, options).catch(() => { this.kept = null; }); // it is sent again after the next change
  }

  // Whether closing the page could lose work.
  get unsafe() {
    return [...new Map([...this.opened, [this.app.video, this.app]]).values()].some((video) => video.document?.unsafe);
  }

  get state() {
    const { study, t, first, last, listed } = this.app;
    return { study: study.kept, t, between: [first, last], hidden: Object.fromEntries(listed.map(({ kind, hidden }) => [kind, [...hidden]])) };
  }

  // ------------------------------------------------------------------------------------------------ presets

  // As many columns as make the pictures largest.
  arrange() {
    const { app } = this;
    const [root, count, [height, width]] = [$("panels"), app.panels.length, app.about.size];
    const size = (columns) => Math.min(root.clientWidth / columns / width, root.clientHeight / Math.ceil(count / columns) / height);
    const best = Array.from({ length: count }, (_, k) => k + 1).reduce((a, b) => (size(b) > size(a) ? b : a));
    root.style.gridTemplateColumns = `repeat(${best}, minmax(0, 1fr))`;
    app.draw();
  }

  // Show the presets that people have chosen, also in the videos that they open next.
  compare(names) {
    this.compared = names;
    this.remember();
    return this.showPresets(names);
  }

  // Let this tab keep the comparison over a reload.
  remember() {
    history.replaceState({ compared: this.compared, depth: this.app.depth }, "");
  }

  async showPresets(names) {
    const { app } = this;
    const presets = app.about.presets.map(({ name }) => name).filter((name) => names.includes(name));
    app.shown = presets;
    if (!presets.includes(app.under)) app.under = presets[0] ?? null;
    for (const button of $("presets").children) button.setAttribute("aria-pressed", String(presets.includes(button.value)));
    app.panels = (presets.length ? presets : [null]).map((preset) => new Panel(app, preset));
    for (const { caption, preset, model } of app.panels) {
      const borrowed = preset && !model ? borrowedBy(preset, app.about.tracker) : "";
      caption.textContent = borrowed ? `${preset}; ${borrowed}` : presets.length > 1 ? preset : "";
    }
    $("panels").replaceChildren(...app.panels.map((panel) => panel.element));
    this.arrange();
    app.points.beside = presets.length > 0;
    app.edited(); // the page tracks other points
    app.fill().catch(app.failed);
    const number = app.video;
    for (const preset of presets.filter((name) => !app.results.has(name))) {
      const data = await get(app.address(`/results/${encodeURIComponent(preset)}`)).catch((error) => error);
      if (app.video !== number) return;
      if (data instanceof Error) {
        await this.withdraw(preset, data);
        return;
      }
      const tracks = readTracks(data);
      app.results.set(preset, tracks);
      app.points.register(tracks);
      app.update();
    }
  }

  // Show the other presets in the place of one whose tracks cannot be read.
  withdraw(preset, error) {
    const { app, app: { about } } = this;
    if (error.unreached || error.unknown) throw error;
    if (error.outdated) return this.renew();
    about.presets = about.presets.filter(({ name }) => name !== preset);
    this.addProblem(`${preset} is not shown: ${error.message}`);
    this.listPresets();
    const others = app.shown.filter((name) => name !== preset);
    return this.showPresets(others.length ? others : about.presets.slice(0, 1).map(({ name }) => name));
  }

  // Let the exact tracker answer in the panel of a model that cannot.
  withdrawModel(model, reason) {
    const { app, app: { about } } = this;
    about.models = about.models.filter((name) => name !== model);
    this.addProblem(`${about.tracker} tracks your clicks in the panel of ${model}: ${reason}`);
    return this.showPresets(app.shown);
  }

  addProblem(text) {
    const { app, app: { about } } = this;
    about.problems = [...about.problems ?? [], text];
    app.notice("damaged", about.problems.join("\n"));
  }

  listPresets() {
    const { app } = this;
    $("presets").replaceChildren(...app.about.presets.map(({ name, score }) => {
      const button = Object.assign(document.createElement("button"), { value: name, textContent: name });
      if (score !== null) {
        button.append(Object.assign(document.createElement("small"), { textContent: (100 * score).toFixed(1) }));
        button.title = "average Jaccard, %";
      }
      button.addEventListener("click", () => {
        const shown = app.shown.includes(name) ? app.shown.filter((other) => other !== name) : [...app.shown, name];
        this.compare(shown).catch(app.failed);
      });
      return button;
    }));
  }
}
