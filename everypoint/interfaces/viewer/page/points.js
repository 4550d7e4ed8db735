// The points of the user. A point has an id that stays, a name, a colour, its labels in the whole video (labels.js), and
// the places that follow from these in the open frames (range.js). Points never change; an edit makes a new list.
// `made` points are those that the workflow has tracked as they are: their tracks are those of the presets. The others
// have one track per motion model, and one of the exact tracker, whose model is "".

import { labelOf, placesOf } from "./range.js";
import { Track } from "./track.js";

const TURN = 137.508; // degrees; neighbours in the list get very different colours
const [FROM, HUES] = [75, 290]; // degrees; orange and yellow are left to low confidence and the scale
const PREFIX = "point:"; // before an id, in the keys of the document

// What the server learns of points, by name. A point may have a group, and lines to other ids. A chosen colour begins with #.
export const named = (points) => {
  const names = new Map(points.map(({ id, name }) => [id, name]));
  return points.map(({ name, places, group, lines: ends = [], colour }) => {
    const lines = ends.map((id) => names.get(id)).filter(Boolean);
    return { id: name, places, ...group && { group }, ...lines.length && { lines }, ...colour?.startsWith("#") && { colour } };
  });
};

// The same with the motion model that is to track them, which files do not contain.
export const tracked = (points, model) => named(points).map((point) => ({ ...point, ...model && { model } }));

// Whether this is the id of a track of the grid that a run tracks in a video without saved points.
export const inGrid = (id) => /^grid-\d+(-frame-\d+)?$/.test(id);

// The name of a point in its group.
export const partOf = ({ name, group }) => (group && name.startsWith(`${group}/`) ? name.slice(group.length + 1) : name);

// [name, parts] of the groups in which a person has named points.
export const templatesOf = (points) => [...new Set(points.map(({ group }) => group).filter(Boolean))]
  .map((group) => [group, named(points.filter((point) => point.group === group).map((point) => ({ ...point, name: partOf(point), group: "", places: [] })))])
  .filter(([, parts]) => parts.some(({ id }) => !/^point-\d+$/.test(id)));

// Whether two values of JSON are equal, in whatever order their keys are.
export const same = (a, b) => {
  if (a === b || !a || !b || typeof a !== "object" || typeof b !== "object") return a === b;
  return Object.keys(a).length === Object.keys(b).length && Object.keys(a).every((key) => same(a[key], b[key]));
};

// An id that no other tab comes up with.
export const unique = () => crypto.randomUUID().slice(-12);

// The colours that no point of a list has, in a fixed order.
function* freeColours(list) {
  const used = new Set(list.map((point) => point.colour));
  for (let n = 0; ; n += 1) {
    const colour = `hsl(${((FROM + (((155 + n * TURN) % 360) * HUES) / 360) % 360).toFixed(1)} 95% 62%)`;
    if (!used.has(colour)) yield colour;
  }
}

export class Points {
  // range: the open frames. changed() is called after each edit. made: the points that the workflow has tracked.
  constructor(range, guesses, changed, made = []) {
    Object.assign(this, { range, frames: range.frames, guesses, changed });
    this.all = [];
    this.list = []; // those that have places, and so are shown
    this.made = new Map(made.map(({ id, places }) => [id, places]));
    this.grid = new Map(); // id -> the query of a track of the run's grid
    this.beside = false; // whether presets are shown, and with them the tracks of made points
    this.taken = new Set(); // names that new points must not have
    this.grouping = false; // whether edits are being collected into one
    this.untracked = false; // whether the document has brought places whose tracks nobody has asked for
    this.paths = new WeakMap(); // point -> model -> its track
    this.model = ""; // of the panel that was clicked last: its tracks are listed, measured and exported
  }

  // The points as items of the document.
  items() {
    return named(this.all).map(({ id: name, ...saved }, k) => {
      const { id, labels, colour, replaces, cells } = this.all[k];
      return [PREFIX + id, { kind: "point", name, ...saved, places: labels, view: { ...!saved.colour && { colour }, ...replaces && { replaces }, ...cells && { cells } } }];
    });
  }

  // Show these items instead.
  adopt(items) {
    const old = new Map(this.all.map((point) => [point.id, point]));
    const ids = new Map(items.map(([key, { name }]) => [name, key.slice(PREFIX.length)]));
    this.show(items.map(([, { name, places: labels, group, lines = [], colour, view }]) => {
      const id = ids.get(name);
      const before = old.get(id);
      const point = { id, name, labels, group, lines: lines.map((end) => ids.get(end)).filter(Boolean), replaces: view?.replaces, cells: view?.cells };
      point.colour = colour ?? view?.colour ?? (before?.colour.startsWith("#") ? null : before?.colour);
      this.taken.add(name);
      return this.succeeding(before, point);
    }));
    const colours = freeColours(this.all);
    for (const point of this.all) point.colour ??= colours.next().value;
  }

  // Show points where the server has tracked them from other frames. guesses: by name; those without one are lost.
  guess(points, guesses) {
    for (const point of points) this.guesses.set(point, guesses.get(point.name) ?? null);
    this.show(this.all.map((point) => this.succeeding(point, point)));
  }

  show(all) {
    Object.assign(this, { all, list: all.filter(({ places }) => places.length) });
  }

  // A point with the places that follow from its labels. before: its last version, if any.
  placed(point, before) {
    this.guesses.keep(point, before?.places[0]);
    return { ...point, places: placesOf(point.labels, this.range, this.guesses.of(point)) };
  }

  // The same, with the tracks of the last version if its places have stayed.
  succeeding(before, next) {
    const point = this.placed(next, before);
    point.made = this.isMade(point);
    if (same(before?.places, point.places)) this.paths.set(point, this.pathsOf(before));
    else this.untracked = true;
    return point;
  }

  isMade({ id, places }) {
    return same(this.made.get(id) ?? this.grid.get(id), places);
  }

  // Take note of the ids and the grid among a preset's tracks.
  register({ ids, queries }) {
    ids.forEach((id, n) => {
      const [t, x, y] = queries[n];
      this.taken.add(id);
      if (inGrid(id)) this.grid.set(id, [{ t, x, y, visible: true }]);
    });
    for (const point of this.list) point.made ||= this.isMade(point);
  }

  // Whether the run's grid has become points of the user.
  get hasGrid() {
    return this.list.some(({ id }) => this.grid.has(id));
  }

  // Make the grid among a preset's tracks points of the user, as a part of the next edit. A run tracks saved points
  // instead of a grid, so a correction that was saved alone would replace all other tracks.
  includeGrid({ ids }) {
    const colours = freeColours(this.all);
    const points = ids.filter((id) => this.grid.has(id)).map((id) => this.placed({
      id, name: id, labels: [labelOf(this.grid.get(id)[0], this.range)], colour: colours.next().value, made: true,
    }));
    this.show([...this.all, ...points]);
  }

  // Ask for all tracks again. Until they arrive, the present ones stay.
  outdate() {
    for (const point of this.list) for (const path of this.pathsOf(point).values()) path.restart();
    this.untracked = true;
  }

  // The first colour that no point of the list has.
  colour(list) {
    return freeColours(list).next().value;
  }

  edit(all) {
    this.show(all);
    if (!this.grouping) this.changed();
  }

  // Make the edits of a function one step for undo.
  together(edits) {
    this.grouping = true;
    try {
      edits();
    } finally {
      this.grouping = false;
      this.changed();
    }
  }

  // Add points with their labels, and return their ids. They may have a name, a colour, and the id of a preset's track that they replace and its path.
  add(points) {
    let [number, list] = [0, this.all];
    for (const { path, ...point } of points) {
      do number += 1; while (this.taken.has(`point-${number}`));
      this.taken.add(`point-${number}`);
      const added = this.placed({ colour: this.colour(list), name: `point-${number}`, ...point, id: unique() });
      this.pathsOf(added).set(this.model, new Track(this.frames, added.places, path));
      list = [...list, added];
    }
    const added = list.slice(this.all.length);
    this.edit(list);
    return added.map((point) => point.id);
  }

  // Add points as a file has them, in one edit. They replace those of the same names.
  take(points) {
    const list = [...this.all];
    const ids = new Map(list.map(({ id, name }) => [name, id]));
    for (const { id: name } of points.filter(({ id }) => !ids.has(id))) {
      this.taken.add(name);
      ids.set(name, unique());
    }
    for (const { id: name, places: labels, lines = [], ...rest } of points) {
      const k = list.findIndex((point) => point.name === name);
      const ends = lines.map((end) => ids.get(end)).filter(Boolean);
      list[k < 0 ? list.length : k] = this.placed({ colour: list[k]?.colour ?? this.colour(list), ...rest, id: ids.get(name), name, labels, lines: ends });
    }
    this.edit(list);
  }

  // The points that have labels only in other frames, and could not be tracked into the open ones.
  get lost() {
    return this.all.filter((point) => !point.places.length && !this.guesses.needsGuess(point));
  }

  // The point of this name, if it is shown.
  find(name) {
    return this.list.find((point) => point.name === name);
  }

  change(id, how) {
    this.edit(this.all.map((point) => (point.id === id ? how(point) : point)));
  }

  // Give a point other labels. path: its track as it is shown.
  correct(id, labels, path) {
    this.change(id, (point) => {
      const corrected = this.placed({ ...point, made: false, labels }, point);
      this.pathsOf(corrected).set(this.model, new Track(this.frames, corrected.places, path));
      return corrected;
    });
  }

  // Whether no point has this name, but for the one with this id.
  free(name, id = null) {
    return this.all.every((point) => point.name !== name || point.id === id);
  }

  // Give a point another name. Returns false if another point has this name.
  rename(id, name) {
    if (!this.free(name, id)) return false;
    this.restyle(new Set([id]), () => ({ name }));
    return true;
  }

  // Change names, groups, lines or colours of some points to those of how(point); their tracks stay.
  restyle(ids, how) {
    this.edit(this.all.map((point) => {
      if (!ids.has(point.id)) return point;
      const changed = { ...point, ...how(point) };
      this.taken.add(changed.name);
      this.paths.set(changed, this.pathsOf(point));
      return changed;
    }));
  }

  remove(ids) {
    this.edit(this.all.filter((point) => !ids.has(point.id)));
  }

  pathsOf(point) {
    if (!this.paths.has(point)) this.paths.set(point, new Map());
    return this.paths.get(point);
  }

  // The track of a point by a model.
  path(point, model = this.model) {
    const paths = this.pathsOf(point);
    if (!paths.has(model)) paths.set(model, new Track(this.frames, point.places));
    return paths.get(model);
  }

  // The points that the page tracks itself.
  get own() {
    return this.list.filter((point) => !(point.made && this.beside));
  }

  // The ids of presets' tracks that have been corrected or removed.
  get replaced() {
    const kept = new Set(this.list.filter((point) => point.made).map((point) => point.id));
    const saved = this.hasGrid ? [...this.made.keys(), ...this.grid.keys()] : [...this.made.keys()].filter((id) => !this.grid.has(id));
    return new Set([...this.list.map((point) => point.replaces ?? point.id), ...saved].filter((id) => !kept.has(id)));
  }

  // All tracks of a model as one object, as readTracks gives them. Their paths change when more is known.
  tracks(model) {
    const { own } = this;
    const paths = own.map((point) => this.path(point, model));
    return {
      ids: own.map((point) => point.id),
      colours: own.map((point) => point.colour),
      truth: paths.map((path) => path.truth),
      count: own.length, frames: this.frames, paths,
    };
  }
}
