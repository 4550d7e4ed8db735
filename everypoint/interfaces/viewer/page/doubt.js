// Where a correction helps most: in the first frame of a doubtful stretch, counted from the place that the track comes from.

import { doubted } from "./player.js";

// The doubtful stretches of a track { tracks, n, id } between two frames: { id, t, length }, where t is the frame to correct.
// placed: the frames in which a person has placed the point.
export const stretches = ({ tracks, n, id }, placed, first, last) => {
  const away = (t) => Math.min(...placed.map((other) => Math.abs(other - t)));
  const found = [];
  for (let t = first; t <= last; t += 1) {
    if (!doubted(tracks, n, t)) continue;
    const start = t;
    while (t < last && doubted(tracks, n, t + 1)) t += 1;
    found.push({ id, t: away(start) <= away(t) ? start : t, length: t - start + 1 });
  }
  return found;
};

// The stretch after the one that is shown, from the longest to the shortest and round again; undefined if there is none.
export const following = (all, shown) => {
  const order = all.toSorted((a, b) => b.length - a.length);
  return order[(order.findIndex(shown) + 1) % order.length];
};
