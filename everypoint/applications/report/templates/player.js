// Frames and tracks of a video on a canvas. The viewer and report.html share this module.
// Positions are pixels of the original frames. A view { scale, x, y } places them on a canvas: x * scale + view.x.

const STEPS = 65535 / 3; // see everypoint/applications/report/player.py
export const DOUBTED = 2;
const HELD = 600; // images kept; the browser drops their pixels when it needs memory

// Plain loops, because from() with a function takes seconds for millions of numbers.
export const bytes = (text) => {
  const letters = atob(text);
  const found = new Uint8Array(letters.length);
  for (let k = 0; k < found.length; k += 1) found[k] = letters.charCodeAt(k);
  return found;
};

// The positions and visibility of everypoint/applications/report/player.py as numbers: xy [K, 2] and seen [K], 0: hidden, 1: visible, DOUBTED.
export const readPlaces = ({ positions, visible, doubtful = "" }, [height, width]) => {
  const [shown, unsure] = [bytes(visible), bytes(doubtful)];
  const bit = (bits, k) => (bits[k >> 3] >> (7 - (k & 7))) & 1;
  const steps = new Uint16Array(bytes(positions).buffer);
  const [xy, seen] = [new Float32Array(steps.length), new Uint8Array(steps.length / 2)];
  for (let k = 0; k < xy.length; k += 1) xy[k] = (steps[k] / STEPS - 1) * (k % 2 ? height : width);
  for (let k = 0; k < seen.length; k += 1) seen[k] = bit(shown, k) << bit(unsure, k);
  return { xy, seen };
};

// The tracks of everypoint/applications/report/player.py. Frame t of a path { xy, seen, first, step } is number first + t * step.
export const readTracks = (data) => {
  const [places, count] = [readPlaces(data, data.size), data.ids.length];
  return { ...data, count, paths: data.ids.map((_, n) => ({ ...places, first: n, step: count })) };
};

// Where track n is in frame t: [x, y, whether it is visible]; NaN where that is not known yet.
export const placeOf = (tracks, n, t) => {
  const { xy, seen, first, step } = tracks.paths[n];
  const k = first + t * step;
  return [xy[2 * k], xy[2 * k + 1], seen[k] > 0];
};

// Whether track n is visible in frame t, but may be wrong.
export const doubted = (tracks, n, t) => {
  const { seen, first, step } = tracks.paths[n];
  return seen[first + t * step] === DOUBTED;
};

// The frames as images. `address` gives the URL of a frame, `arrived` is called whenever an image is ready to be drawn.
export class Frames {
  constructor(count, address, arrived, held = HELD) {
    Object.assign(this, { count, address, arrived, held });
    this.images = new Map(); // in the order of their last use
  }

  // The image of frame t, or null until it has been loaded.
  at(t) {
    let entry = this.images.get(t);
    if (entry) this.images.delete(t);
    else entry = this.load(t);
    this.images.set(t, entry);
    if (this.images.size > this.held) this.images.delete(this.images.keys().next().value);
    return entry.ready ? entry.image : null;
  }

  load(t) {
    const entry = { image: new Image(), ready: false };
    entry.image.src = this.address(t);
    entry.image.decode().then(() => {
      entry.ready = true;
      this.arrived(t);
    }, () => this.failed(t));
    return entry;
  }

  // The image is asked for again when it is next needed.
  failed(t) {
    this.images.delete(t);
  }

  // Load the frames that will be shown next, when those from `first` to `last` are repeated.
  prefetch(t, many, first = 0, last = this.count - 1) {
    for (let [k, next] = [0, t]; k < Math.min(many, last - first); k += 1) {
      next = after(next, first, last);
      this.at(next);
    }
  }
}

// The frame after t, when those from `first` to `last` are repeated.
export const after = (t, first, last) => (t < first || t >= last ? first : t + 1);

// Draw the tracks in frame t: discs where points are visible, half dark ones where that is doubtful, rings where they are hidden.
// look: trail (frames), radius (px), chosen (ids that stand out, if there are any), others (how strong the rest is then),
// without (ids that are not drawn).
export const drawTracks = (context, tracks, t, view, { trail = 12, radius = 4, chosen = new Set(), others = 0.22, without = new Set() } = {}) => {
  const strength = (n) => (!chosen.size || chosen.has(tracks.ids[n]) ? 1 : others);
  const order = tracks.ids.map((_, n) => n).filter((n) => !without.has(tracks.ids[n])).sort((a, b) => strength(a) - strength(b));
  context.lineJoin = context.lineCap = "round";
  for (const n of order) {
    context.strokeStyle = tracks.colours[n];
    context.lineWidth = Math.max(1, radius * 0.5);
    for (const [first, alpha] of [[Math.max(0, t - trail), 0.3], [Math.max(0, t - (trail >> 1)), 0.55]]) {
      context.globalAlpha = alpha * strength(n);
      context.beginPath();
      drawTrail(context, tracks, n, first, t, view);
      context.stroke();
    }
  }
  for (const n of order) {
    const [x, y, visible] = placeOf(tracks, n, t);
    if (Number.isNaN(x)) continue;
    const first = chosen.size < 10 && chosen.has(tracks.ids[n]);
    context.globalAlpha = strength(n) * (visible ? 1 : 0.75);
    context.beginPath();
    context.arc(x * view.scale + view.x, y * view.scale + view.y, first ? radius * 1.4 : radius, 0, 2 * Math.PI);
    context.lineWidth = (visible ? 1.5 : 3) + (first ? 1.5 : 0);
    context.strokeStyle = first ? "#fff" : "rgb(0 0 0 / .6)";
    context.stroke();
    if (visible) {
      context.fillStyle = tracks.colours[n];
      context.fill();
      if (!doubted(tracks, n, t)) continue;
      context.fillStyle = "rgb(0 0 0 / .85)";
      context.beginPath();
      context.arc(x * view.scale + view.x, y * view.scale + view.y, first ? radius * 1.4 : radius, 0, Math.PI);
      context.fill();
    } else {
      context.lineWidth = 1.5;
      context.strokeStyle = tracks.colours[n];
      context.stroke();
    }
  }
  context.globalAlpha = 1;
};

// The way of track n from frame `first` to frame t, where it is visible.
const drawTrail = (context, tracks, n, first, t, view) => {
  let connected = false;
  for (let s = first; s <= t; s += 1) {
    const [x, y, visible] = placeOf(tracks, n, s);
    if (visible && connected) context.lineTo(x * view.scale + view.x, y * view.scale + view.y);
    else if (visible) context.moveTo(x * view.scale + view.x, y * view.scale + view.y);
    connected = visible;
  }
};

// The number of the track nearest to (x, y) in frame t, at most `reach` pixels away; otherwise -1.
export const nearest = (tracks, t, x, y, reach, without = new Set()) => {
  let [best, least] = [-1, reach];
  for (let n = 0; n < tracks.count; n += 1) {
    const [px, py] = placeOf(tracks, n, t);
    const distance = Math.hypot(px - x, py - y);
    if (distance < least && !without.has(tracks.ids[n])) [best, least] = [n, distance];
  }
  return best;
};
