// The Export dialog: tracks, objects and paint as they are shown.

import { tracked } from "./points.js";
import { get, post } from "./server.js";

const [LABELS, OF_A_SURFACE] = ["deeplabcut-labels", /corner-pin|transform|stabilise/]; // formats
const PAINT = { video: "Video with the paint", layers: "Paint as PNG images" };

const $ = (id) => document.getElementById(id);

// The end of an address that names a motion model.
export const query = (model) => (model ? `?model=${encodeURIComponent(model)}` : "");

const group = (label, kind, formats) => {
  const element = Object.assign(document.createElement("optgroup"), { label, className: "listed" });
  element.append(...Object.entries(formats).map(([name, title]) => new Option(title, `${kind}:${name}`)));
  return element;
};

export class Exports {
  constructor(app, ask) {
    Object.assign(this, { app, ask, last: {} }); // the format by tool
    $("format").addEventListener("change", () => this.offer($("which").selectedOptions[0]?.text));
  }

  // The tool that the chosen format belongs to.
  get tool() {
    return $("format").value.match(/^(\w+):/)?.[1] ?? "point";
  }

  // List the formats of objects and paint if any are shown, and choose one for what people are working on.
  list() {
    const { app, app: { objects, paint } } = this;
    this.last[this.tool] = $("format").value;
    for (const old of $("format").querySelectorAll(".listed")) old.remove();
    const first = { point: app.points.list.length + app.about.presets.length > 0 && $("format").options[0].value };
    for (const [label, { kind, exportable }, formats] of [["Paint", paint, PAINT], ["Objects", objects, this.ofObjects]]) {
      if (!exportable.length) continue;
      $("format").prepend(group(label, kind, formats));
      first[kind] = $("format").options[0].value;
    }
    const tool = [app.tool, "point", "object", "paint"].find((kind) => first[kind]) ?? "point";
    $("format").value = this.last[tool] ?? first[tool];
  }

  // Offer what the chosen format can hold. picked: the text of the content that stays chosen if it can.
  offer(picked = null) {
    const { app } = this;
    const part = app.listed.find(({ kind }) => kind === this.tool);
    $("project").disabled = $("project").parentElement.hidden = $("format").value !== LABELS;
    const each = part?.exportable.map(({ key, name }) => new Option(name, key));
    $("which").replaceChildren(...(!part ? this.tracks() : each.length > 1 ? [new Option(`all that are shown (${each.length})`, "all"), ...each] : each));
    const same = [...$("which").options].find(({ text }) => text === picked);
    if (same) same.selected = true;
    app.draw();
  }

  tracks() {
    const { app } = this;
    const own = app.points.list.length ? [new Option(`my points (${app.points.list.length})${this.by()}`, "")] : [];
    const kind = $("format").value;
    const groups = [...new Set(app.points.list.map((point) => point.group).filter(Boolean))].map((name) => Object.assign(new Option(`the group ${name}`, ""), { group: name }));
    if (kind === "stmap") return [new Option(`every pixel of frame ${app.number()}${app.by()}`)];
    if (app.study.plane && OF_A_SURFACE.test(kind)) return [new Option("the surface", "")];
    return [...own, ...groups, ...this.presets().map((name) => new Option(`all tracks of ${name}`, name))];
  }

  // Whose tracks of the user's points are on the screen, as the end of a text. The run's come from their preset.
  by() {
    const { app } = this;
    const names = new Set(app.study.sent([]).points.map(({ source, model }) => source?.[0] ?? model ?? app.about.tracker));
    return app.about.presets.length || app.by() ? `, by ${[...names].sort().join(" and ")}` : "";
  }

  // That of the panel that was clicked last, then the other shown ones, then the rest.
  presets() {
    const { under, shown, about } = this.app;
    return [...new Set([under, ...shown, ...about.presets.map(({ name }) => name)])].filter(Boolean);
  }

  // The address and the body of the request for what is chosen.
  request() {
    const { app, tool } = this;
    const kind = $("format").value.replace(`${tool}:`, "");
    const rows = (part) => part.exportable.filter(({ key }) => ["all", key].includes($("which").value));
    if (tool === "object") return ["/objects/export", { format: kind, names: rows(app.objects).map(({ name }) => name) }];
    if (tool === "paint") return [`/paint/${kind}`, { layers: rows(app.paint).map(({ item }) => item) }];
    if (kind === "stmap") return [`/dense/${app.t}/stmaps${query(app.points.model)}`];
    const preset = $("which").value || null;
    const chosen = { kind, preset, group: $("which").selectedOptions[0].group, project: $("project").value.trim() };
    return ["/export", { ...app.study.sent(OF_A_SURFACE.test(kind) ? undefined : []), ...preset && this.edits(preset), ...chosen }];
  }

  // How the panel of a preset differs from the run's tracks: by the user's points, and by those that are gone.
  edits(preset) {
    const { points } = this.app;
    const sent = tracked(points.list, this.app.modelOf(preset));
    return { points: points.list.map(({ id, made }, k) => ({ ...sent[k], ...made && { source: [preset, id] } })), replaced: [...points.replaced] };
  }

  // Tell which frames are exported, and whether that has to wait.
  explain() {
    const { app } = this;
    const tracks = this.tool === "point" && $("format").value !== "stmap";
    const whole = app.first === 0 && app.last === app.frames.count - 1;
    const range = tracks ? `Frames ${app.number(app.first)} to ${app.number(app.last)}, between the in and out points.` : "All frames, also outside the in and out points.";
    const waits = tracks && !app.follower.done && app.own.count > 0;
    $("note").textContent = [!whole && range, waits && "Some frames are still a draft. The export waits until they are final.", this.tool !== "point" && app.about.notice].filter(Boolean).join(" ");
    $("note").hidden = !$("note").textContent;
  }

  run = async () => {
    const { app } = this;
    app.play(false); // the dialog names the frame
    if (app.objects.visible.length) this.ofObjects ??= await get(app.address("/objects/formats"));
    this.list();
    this.offer();
    if (await this.ask($("export-dialog")) !== "export") return;
    if (!$("which").length) throw new Error("There is no track yet. Click a point in the video first.");
    const [path, sent] = this.request();
    const address = app.address(path);
    const response = await app.document.during(() => post(address, sent));
    if (sent?.kind === LABELS) app.say(await response.json());
    else await this.download(response);
  };

  async download(response) {
    const link = document.createElement("a");
    link.href = URL.createObjectURL(await response.blob());
    link.download = decodeURIComponent(response.headers.get("X-File-Name"));
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), 60000);
    this.app.say(`Downloaded ${link.download}`);
  }
}
