// Where points are that have no visible label in the open frames. The server tracks them here from their other labels.

import { same } from "./points.js";
import { hasQuery, labelOf } from "./range.js";

const visibleOf = ({ labels }) => labels.filter(({ visible }) => visible);

export class Guesses {
  // ofAll: whether all such points get one, or only those that have lost their last label here.
  constructor(range, ofAll) {
    Object.assign(this, { range, ofAll });
    this.known = new Map(); // id -> { guess, from }: null if the point is lost, and the labels from which it was tracked
  }

  of({ id }) {
    return this.known.get(id)?.guess ?? null;
  }

  set(point, guess) {
    this.known.set(point.id, { guess, from: visibleOf(point) });
  }

  // Let a point that has just lost its query stay where that was, until the server has tracked it here.
  keep(point, query) {
    if (query && !query.guess && !this.of(point) && !hasQuery(point.labels, this.range)) this.known.set(point.id, { guess: labelOf(query, this.range) });
  }

  // Whether a point has no visible label in the open frames, and its guess is missing or out of date.
  // A placeholder of keep() has no `from`, so it is always out of date.
  needsGuess = (point) => {
    const known = this.known.get(point.id);
    return Boolean(known || this.ofAll) && !hasQuery(point.labels, this.range) && !same(known?.from, visibleOf(point));
  };
}
