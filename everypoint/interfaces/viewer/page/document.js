// The document of a video lives in the server, with its history; see viewer/document/. An edit shows here at once and is sent
// as a change. What other tabs, undo and the files have changed comes back with every answer.

import { same } from "./points.js";
import { post } from "./server.js";

const [BUSY_MS, IDLE_MS] = [200, 1000]; // between two requests for news

const isOffline = (error) => Boolean(error.unreached || error.unknown);

const pause = (milliseconds) => new Promise((done) => { setTimeout(done, milliseconds); });

export class Document {
  // parts, by kind: each gives its items() as [key, item], and can adopt(items).
  constructor(app, parts) {
    Object.assign(this, { app, parts, address: app.address("/document"), queue: Promise.resolve(), open: true });
    this.revision = 0;
    this.items = new Map(); // as the server has them, once it has got all edits
    this.shown = new Map(); // as the parts had them at that time
    this.unsent = 0; // edits
    this.waiting = 0; // other requests, whose tasks are to be shown
    this.offline = false; // whether the last request has not reached the server of this page
    this.state = { problems: [] };
  }

  close() {
    this.open = false;
    clearTimeout(this.timer);
  }

  // Whether closing the page or the server would lose work.
  get unsafe() {
    return this.unsent > 0 || (this.state.unsaved && !this.state.recoverable);
  }

  gather() {
    return new Map(Object.values(this.parts).flatMap((part) => part.items()));
  }

  // Send what has changed in the parts, as one step for undo. clicked: the frame in which that has marked an object.
  commit(clicked = null) {
    const now = this.gather();
    const keys = [...new Set([...this.shown.keys(), ...now.keys()])].filter((key) => !same(this.shown.get(key), now.get(key)));
    if (!keys.length) return;
    if (this.offline) { // a new server has another address, and would never get the edit
      this.show();
      this.app.say("This edit was not applied, because there is no connection to the server.", true);
      return;
    }
    const changes = keys.map((key) => [key, this.items.get(key) ?? null, now.get(key) ?? null]);
    for (const key of keys) {
      if (now.has(key)) this.items.set(key, now.get(key));
      else this.items.delete(key);
    }
    this.shown = now;
    this.state = { ...this.state, unsaved: true, undo: true, redo: false };
    this.count(1);
    this.exchange({ changes, clicked }).catch(this.app.failed);
  }

  // Count edits that the server has not got yet.
  count(more) {
    this.unsent += more;
    document.getElementById("rows").ariaBusy = String(this.unsent > 0);
  }

  // Let the parts show the items.
  show() {
    for (const [kind, part] of Object.entries(this.parts)) part.adopt([...this.items].filter(([, item]) => item.kind === kind));
    this.shown = this.gather();
  }

  // "undo", "redo" or "save", with further fields of the request.
  command = (command, more = {}) => this.exchange({ command, ...more });

  // Ask for news now.
  poll = () => {
    this.exchange({}).catch((error) => {
      if (this.open && !isOffline(error) && this.failure !== error.message) this.app.failed(error);
      this.failure = error.message;
    });
  };

  // The answer to a request that takes long, which is made once the server has all edits.
  async during(request) {
    this.waiting += 1;
    try {
      await this.queue;
      this.plan(BUSY_MS);
      return await request();
    } finally {
      this.waiting -= 1;
      this.plan(0);
    }
  }

  plan(milliseconds) {
    clearTimeout(this.timer);
    if (this.open && !document.hidden) this.timer = setTimeout(this.poll, milliseconds);
  }

  // One request at a time, so that the server gets edits in their order.
  exchange(sent) {
    clearTimeout(this.timer);
    const answer = this.queue.then(async () => {
      try {
        const state = await this.send(sent).finally(() => { if (sent.changes) this.count(-1); });
        this.hear(state);
        return state;
      } catch (error) {
        if (error.outdated && this.open) this.app.renew(); // another tab has opened the new results
        if (sent.changes) this.revision = 0; // it was refused, so the page takes all items again
        this.plan(sent.changes ? 0 : IDLE_MS);
        throw error;
      }
    });
    this.queue = answer.catch(() => {});
    return answer;
  }

  // An edit that is under way is repeated until it arrives: a tunnel may be down for a while.
  async send(sent) {
    for (;;) {
      try {
        const state = await (await post(this.address, { ...sent, since: this.revision })).json();
        this.setOffline(false);
        return state;
      } catch (error) {
        this.setOffline(isOffline(error));
        if (!this.offline || !sent.changes) throw error;
        await pause(IDLE_MS);
      }
    }
  }

  setOffline(offline) {
    const changed = offline !== this.offline;
    this.offline = offline;
    if (this.open && (changed || offline)) this.app.connection(this);
  }

  hear(state) {
    const { app, state: before } = this;
    if (this.unsent) return; // it lacks the latest edit, whose answer will tell all this again
    Object.assign(this, { state, failure: null });
    if (!this.open) return;
    this.revision = state.revision;
    if (state.items) {
      this.items = new Map(state.items.map(([key, item]) => [key, item ?? this.items.get(key)]));
      this.show();
    }
    const failures = ({ problems, objects, paint }) => [...problems, objects?.error, paint?.error].filter(Boolean);
    const notes = new Set([...state.notes, ...failures(state).filter((text) => !failures(before).includes(text))]);
    if (notes.size) app.say([...notes].join("\n"), true);
    if (!same(state, before)) app.synced(state);
    this.plan(this.waiting || state.tasks.length || state.objects.busy || state.paint.busy ? BUSY_MS : IDLE_MS);
  }
}
