// Edits of a point's labels { t, x, y, visible, until }: its query, then the corrections. They never look at a track.
// Frames are those of the whole video, whichever of them are open.
// An occlusion covers the frames from t to until. It leads away from the query, as far as the next visible label.

// The first and last frame of a label. A table's row without x, y and until has an open end; see docs/conventions.md.
export const rangeOf = ({ t, until = t }) => [t, until];

const covers = (label, t) => label.t <= t && t <= rangeOf(label)[1];

// The label that decides frame t, if there is one.
export const labelAt = (labels, t) => labels.find((label) => label.t === t) ?? labels.find((label) => covers(label, t));

// The frames that an occlusion covers if it is marked in frame t, in a video of `count` frames.
export const reachOf = (labels, t, count) => {
  const visible = labels.filter((label) => label.visible).map((label) => label.t);
  if (t < labels[0].t) return [Math.max(-1, ...visible.filter((other) => other < t)) + 1, t];
  return [t, Math.min(count, ...visible.filter((other) => other > t)) - 1];
};

// The labels with one more occlusion. It starts at the first of its frames without a label, since each can have only one.
const withRange = (labels, [first, until]) => {
  const taken = new Set(labels.map(({ t }) => t));
  let t = first;
  while (taken.has(t)) t += 1;
  return t > until ? labels : [...labels, { t, x: null, y: null, visible: false, until }];
};

// The labels with a range marked as occluded; the same list if it already is. A label in its first frame becomes the
// occlusion, and a visible one keeps its position.
export const withOcclusion = (labels, [first, last]) => {
  const frames = Array.from({ length: last + 1 - first }, (_, k) => first + k);
  if (frames.every((t) => labelAt(labels, t)?.visible === false)) return labels;
  const hidden = labels.map((label) => (label.visible && label.t >= first && label.t <= last ? { ...label, visible: false, until: label.t } : label));
  if (hidden.some(({ t }) => t === first)) return hidden.map((label) => (label.t === first ? { ...label, until: Math.max(last, label.until ?? last) } : label));
  return withRange(hidden, [first, last]);
};

// An occlusion without x and until that precedes all visible labels covers every earlier frame. Replace such labels
// with one explicit range from frame 0, because a new visible label before them would make them run forwards.
const withClosedEnds = (labels) => {
  const start = Math.min(...labels.filter(({ visible }) => visible).map(({ t }) => t));
  const open = labels.filter(({ t, x, until }) => t < start && x === null && until === undefined);
  return open.length ? withRange(labels.filter((label) => !open.includes(label)), [0, Math.max(...open.map(({ t }) => t))]) : labels;
};

// The range that remains of an occlusion when its frame t gets a visible label; it may be empty. If it reaches away from
// the query to the next visible label or the video's end, it keeps only the side of t towards the query. Otherwise it
// loses t if that is its first or last frame, or else stays whole, and the label overrides it at t.
// An occlusion before the query also reaches that far if each frame of the gap before it has a label of its own.
const remainder = (labels, occlusion, t, count) => {
  const [first, last] = rangeOf(occlusion);
  const [from, to] = reachOf(labels, t, count);
  const leadsBack = t < labels[0].t && labels.filter((label) => label.t >= from && label.t < first).length === first - from;
  if (t > labels[0].t && last === to) return [first, t - 1];
  if (t === first || leadsBack) return [t + 1, last];
  return t === last ? [first, t - 1] : [first, last];
};

// The labels with a visible one, which replaces that of its frame.
export const withVisible = (all, place, count) => {
  const { t } = place;
  const labels = t < all[0].t ? withClosedEnds(all) : all;
  if (labels.some((label) => label.t === t && label.visible)) return labels.map((label) => (label.t === t ? place : label));
  const covering = labels.filter((label) => covers(label, t));
  const others = [...labels.filter((label) => !covering.includes(label)), place];
  return covering.reduce((list, occlusion) => {
    const [first, until] = remainder(labels, occlusion, t, count);
    return first === occlusion.t && first <= until ? [...list, { ...occlusion, until }] : withRange(list, [first, until]);
  }, others);
};

// The labels without the visible one of frame t, or else without all occlusions that cover it. The query stays.
export const withoutLabel = (labels, t) => {
  const { visible } = labelAt(labels, t);
  return labels.filter((label, k) => !k || label.visible !== visible || !covers(label, t));
};
