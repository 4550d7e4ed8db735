// What objects and paint have in common: they are items of the document, and each has a row that selects, renames, hides and
// deletes it. A subclass has `rows`: { key, name, colour, present, final, marks: [{ t, visible }], fixed, stored, error }.
// A fixed row is no item. One that is also stored has only the results of a run, and cannot be changed.

export class Listed {
  constructor(app, actions, kind) {
    Object.assign(this, { app, actions, kind });
    this.clear();
  }

  // Forget the video that was shown. hidden: keys.
  clear(hidden = []) {
    Object.assign(this, { entries: new Map(), chosen: null, hidden: new Set(hidden), state: null, rows: [] });
  }

  get on() {
    return this.app.tool === this.kind;
  }

  get row() {
    return this.rows.find(({ key }) => key === this.chosen);
  }

  get visible() {
    return this.rows.filter(({ key }) => !this.hidden.has(key));
  }

  get exportable() {
    return this.visible;
  }

  items() {
    return [...this.entries];
  }

  adopt(items) {
    this.entries = new Map(items);
  }

  // Replace an item, or delete it with null. clicked: see Document.commit.
  put(key, item, clicked = null) {
    if (item) this.entries.set(key, { ...item, kind: this.kind });
    else this.entries.delete(key);
    this.app.document.commit(clicked);
    this.app.update();
  }

  choose(key) {
    this.app.use(this.kind);
    this.chosen = key;
    this.app.update();
  }

  taken(name) {
    return [...this.entries.values(), ...this.rows].some((other) => other.name === name);
  }

  rename(key, name) {
    if (this.taken(name)) this.app.say(`The name ${name} is taken.`, true);
    else if (this.entries.has(key)) this.put(key, { ...this.entries.get(key), name });
  }

  hide(key) {
    if (!this.hidden.delete(key)) this.hidden.add(key);
    this.app.keep();
    this.app.update();
  }
}
