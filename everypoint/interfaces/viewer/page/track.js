// Where one point of the user is, over the whole video. Parts arrive in any order: a draft at once, then final ones.

import { readPlaces } from "./player.js";

export const [UNKNOWN, DRAFT, FINAL] = [0, 1, 2]; // what is known of a frame

export class Track {
  // Until parts arrive, the point is where the user has put it, and elsewhere where another path (see readTracks) has it.
  constructor(frames, places, before = null) {
    Object.assign(this, { frames, first: 0, step: 1, have: 0, changes: 0, truth: -1 });
    this.covered = places.filter(({ covered }) => covered).map(({ t }) => t); // the frame of a guess that is labelled as occluded
    this.xy = new Float32Array(2 * frames).fill(NaN);
    this.seen = new Uint8Array(frames);
    this.state = new Uint8Array(frames);
    for (let [t, k] = [0, before?.first]; before && t < frames; t += 1, k += before.step) {
      this.xy[2 * t] = before.xy[2 * k];
      this.xy[2 * t + 1] = before.xy[2 * k + 1];
      this.seen[t] = before.seen[k];
      this.state[t] = Number.isNaN(this.xy[2 * t]) ? UNKNOWN : DRAFT;
    }
    for (const { t, until } of places) if (until > t) this.seen.fill(0, t, until + 1);
    for (const { t, x, y, visible, covered } of places) {
      if (x !== null) this.xy.set([x, y], 2 * t);
      this.seen[t] = Number(visible && !covered);
      if (!Number.isNaN(this.xy[2 * t])) this.state[t] = DRAFT;
    }
  }

  // The server starts over. Until its parts arrive, the present ones stay as a draft.
  restart() {
    this.state = this.state.map((known) => Math.min(known, DRAFT));
    this.have = 0;
    this.changes += 1;
  }

  // Take in what the server knows more: its changes from number `from` on, `have` in all. size: [height, width] of the frame.
  add({ from, have, truth, pieces }, size) {
    if (from < this.have) this.restart();
    for (const piece of pieces) this.merge(piece, readPlaces(piece, size));
    if (pieces.length || have !== this.have || truth !== this.truth) this.changes += 1;
    Object.assign(this, { have, truth });
  }

  merge({ first, count, final }, { xy, seen }) {
    for (let k = 0; k < count; k += 1) {
      const t = first + k;
      if (!final && this.state[t] === FINAL) continue;
      this.xy.set(xy.subarray(2 * k, 2 * k + 2), 2 * t);
      this.seen[t] = this.covered.includes(t) ? 0 : seen[k];
      this.state[t] = final ? FINAL : DRAFT;
    }
  }
}
