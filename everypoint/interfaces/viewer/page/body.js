// Body: a dialog names the parts of an individual, and the page then asks for each of them that is missing.

import { withVisible } from "./labels.js";
import { templatesOf } from "./points.js";
import { get } from "./server.js";

const $ = (id) => document.getElementById(id);

export class Body {
  constructor(app, actions) {
    Object.assign(this, { app, actions });
    this.last = new WeakMap(); // the points of a video -> the individual that was placed last in it
  }

  run = async () => {
    const { points } = this.app;
    const body = await this.describe(points);
    if (!body) return;
    if (!this.missing(points, body).length) throw new Error(`${body.group} has all these parts. Drag them to correct them, or name another individual.`);
    this.last.set(points, body);
    await this.place(points, body);
  };

  // The parts that are not shown. They may have labels in other frames.
  missing(points, { group, names }) {
    return names.filter((part) => !points.find(`${group}/${part}`));
  }

  // Ask for { group, names, chain, template }; null if people cancel. The dialog offers an individual that still lacks parts.
  async describe(points) {
    const { template, individual, parts, chain } = $("body-dialog").querySelector("form").elements;
    const known = new Map([...Object.entries(await get(this.app.address("/templates"))), ...templatesOf(points.all)]);
    const last = this.last.get(points);
    const lacking = last ? this.missing(points, last).length : 0;
    const unfinished = lacking && lacking < last.names.length ? last : null;
    if (unfinished) known.set(last.group, last.names.map((id) => ({ ...last.template.find((part) => part.id === id), id })));
    template.replaceChildren(...[...known.keys()].reverse().map((name) => new Option(name, name)), new Option("new", ""));
    if (unfinished) template.value = last.group;
    const isLost = (group) => points.all.some(({ name, places }) => name.startsWith(`${group}/`) && !places.length);
    const isWhole = (name) => points.list.some(({ group }) => group === name) && !isLost(name);
    template.onchange = () => {
      const base = template.value.replace(/-\d+$/, "") || "animal";
      individual.value = base;
      for (let n = 2; isWhole(individual.value); n += 1) individual.value = `${base}-${n}`;
      parts.value = (known.get(template.value) ?? []).map(({ id }) => id).join(", ");
      chain.checked = !template.value;
      if (template.value === unfinished?.group) [individual.value, chain.checked] = [last.group, last.chain];
    };
    template.onchange();
    if (await this.actions.ask($("body-dialog")) !== "go") return null;
    const names = [...new Set(parts.value.split(/[,;]/).map((name) => name.trim()).filter(Boolean))];
    return { group: individual.value.trim(), names, chain: chain.checked, template: known.get(template.value) ?? [] };
  }

  // Ask for one missing part after another. Undo takes back the last click or skip, and asks for that part again.
  async place(points, body) {
    const { app } = this;
    const { group, names } = body;
    const skipped = [];
    while (app.points === points) {
      const part = this.missing(points, body).find((name) => !skipped.includes(name));
      if (part === undefined) break;
      const k = names.indexOf(part);
      const answer = await this.actions.clicked(`Click "${part}" of ${group}, in any frame (${k + 1} of ${names.length}).`, { optional: true });
      if (!answer) return;
      if (answer === "skip") skipped.push(part);
      else if (answer === "undo" && k && skipped.at(-1) === names[k - 1]) skipped.pop();
      else if (typeof answer === "string") await app.document.command(answer);
      else this.add(points, body, part, answer);
    }
    if (skipped.length) app.say(`${group} lacks ${skipped.join(", ")}. Choose Body to place that later.`);
  }

  add(points, { group, names, chain, template }, part, xy) {
    const [label, lost] = [this.actions.label(...xy), points.all.find(({ name }) => name === `${group}/${part}`)];
    if (lost) {
      points.correct(lost.id, withVisible(lost.labels, label, this.app.length));
      return;
    }
    const like = (name) => template.find(({ id }) => id === name) ?? {};
    const joined = (other, j) => (chain && Math.abs(j - names.indexOf(part)) === 1) || like(part).lines?.includes(other) || like(other).lines?.includes(part);
    const lines = names.filter(joined).map((other) => points.all.find(({ name }) => name === `${group}/${other}`)?.id).filter(Boolean);
    const { colour } = like(part);
    points.add([{ name: `${group}/${part}`, group, lines, ...colour && { colour }, labels: [label] }]);
  }
}
