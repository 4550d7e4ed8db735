// The open frames are only a view of a point's labels, which count the frames of the whole video. Trackers get places:
// the labels that concern the open frames, numbered from the first of these. A range is { start, stride, frames }.
// data/points/frames_in_use.py does the same in the server.

const stepOf = (t, { start, stride }) => Math.floor((t - start) / stride);

const isOpen = (t, range) => (t - range.start) % range.stride === 0 && t >= range.start && stepOf(t, range) < range.frames;

// Whether one of these labels can be the query of a track in the open frames.
export const hasQuery = (labels, range) => labels.some(({ t, visible }) => visible && isOpen(t, range));

// The label of a visible place.
export const labelOf = ({ t, x, y }, { start, stride }) => ({ t: start + stride * t, x, y, visible: true });

const hasOpenEnd = ({ x, until }) => x === null && until === undefined;

// The nearest of some ascending frames before and after t; -1 and Infinity if there is none.
const around = (frames, t) => {
  let [low, high] = [0, frames.length];
  while (low < high) [low, high] = frames[(low + high) >> 1] < t ? [((low + high) >> 1) + 1, high] : [low, (low + high) >> 1];
  return [frames[low - 1] ?? -1, frames[low + (frames[low] === t)] ?? Infinity];
};

// A function from a label to the frames { first, until } that it covers, and whether it `staysOpen`: without an end.
// Before the first visible label, such an occlusion covers all earlier frames. Any other lasts until the next visible label,
// or until the tracker finds the point again. Trackers can tell that only if they get the labels around it.
const extents = (labels, range, guess) => {
  const framesOf = (some) => some.map(({ t }) => t).sort((a, b) => a - b);
  const shown = labels.filter(({ visible }) => visible);
  const [visible, queries, ends] = [shown, guess ? [guess] : shown.filter(({ t }) => isOpen(t, range)), labels.filter(hasOpenEnd)].map(framesOf);
  return (label) => {
    const { t } = label;
    if (!hasOpenEnd(label)) return { first: t, until: label.until };
    const [[previous, following], [earlierQuery], [previousEnd, followingEnd]] = [visible, queries, ends].map((frames) => around(frames, t));
    if (previous < 0) {
      const staysOpen = isOpen(t, range) && earlierQuery < 0 && t !== guess?.t;
      return { first: staysOpen ? t : previousEnd + 1, until: t, staysOpen };
    }
    const isEndKnown = following > range.start + range.stride * (range.frames - 1) || isOpen(following, range);
    return { first: t, until: Math.min(following, followingEnd) - 1, staysOpen: earlierQuery >= 0 && isEndKnown };
  };
};

// Convert labels to the open frames: the query first, then the corrections. Returns [] if there is no query.
// If no visible label is in these frames, `guess` ({ t, x, y } in the whole video) is the query. It is never saved,
// and it is `covered` if its frame is labelled as occluded.
export const placesOf = (labels, range, guess = null) => {
  const guessed = hasQuery(labels, range) ? null : guess;
  const spans = labels.map(extents(labels, range, guessed));
  const keepsFrame = ({ t }, k) => isOpen(t, range) && t !== guessed?.t && t === spans[k].first;
  const labelled = new Set([...labels.filter(keepsFrame), ...guessed ? [guessed] : []].map(({ t }) => stepOf(t, range)));
  const places = labels.flatMap((label, k) => {
    const { first, until, staysOpen } = spans[k];
    const last = Math.min(stepOf(until, range), range.frames - 1);
    const extent = until === undefined || staysOpen ? {} : { until: last };
    if (keepsFrame(label, k)) return [{ ...label, t: stepOf(label.t, range), ...extent }];
    let t = Math.max(stepOf(first - 1, range) + 1, 0); // an occlusion starts in its first open frame without a label
    while (labelled.has(t)) t += 1;
    if (until === undefined || t > last) return []; // it concerns no open frame
    labelled.add(t);
    return [{ ...label, t, x: null, y: null, ...extent }];
  });
  if (guessed) {
    const covered = spans.some(({ first, until = first }) => first <= guessed.t && guessed.t <= until);
    return [{ ...guessed, t: stepOf(guessed.t, range), visible: true, guess: true, covered }, ...places];
  }
  const query = places.find(({ visible }) => visible);
  return query ? [query, ...places.filter((place) => place !== query)] : [];
};
