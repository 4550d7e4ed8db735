// The open frames are only a view of a point's labels, which count the frames of the whole video. Trackers get places:
// the labels that concern the open frames, numbered from the first of these. A range is { start, stride, frames }.
// viewer/document/frames_in_use.py does the same in the server.

import { labelAt } from "./labels.js";

const stepOf = (t, { start, stride }) => Math.floor((t - start) / stride);

const isOpen = (t, range) => (t - range.start) % range.stride === 0 && t >= range.start && stepOf(t, range) < range.frames;

// Whether one of these labels can be the query of a track in the open frames.
export const hasQuery = (labels, range) => labels.some(({ t, visible }) => visible && isOpen(t, range));

// The label of a visible place.
export const labelOf = ({ t, x, y }, { start, stride }) => ({ t: start + stride * t, x, y, visible: true });

// Convert labels to the open frames: the query first, then the corrections. Returns [] if there is no query.
// If no visible label is in these frames, `guess` ({ t, x, y } in the whole video) is the query. It is never saved,
// and it is `covered` if its frame is labelled as occluded.
export const placesOf = (labels, range, guess = null) => {
  const guessed = hasQuery(labels, range) ? null : guess;
  const keepsFrame = ({ t }) => isOpen(t, range) && t !== guessed?.t;
  const labelled = new Set([...labels.filter(keepsFrame), ...guessed ? [guessed] : []].map(({ t }) => stepOf(t, range)));
  const places = labels.flatMap((label) => {
    const extent = label.until === undefined ? {} : { until: Math.min(stepOf(label.until, range), range.frames - 1) };
    if (keepsFrame(label)) return [{ ...label, t: stepOf(label.t, range), ...extent }];
    let t = Math.max(stepOf(label.t, range) + 1, 0); // an occlusion starts in its first open frame without a label
    while (labelled.has(t)) t += 1;
    if (label.until === undefined || t > extent.until) return []; // it concerns no open frame
    labelled.add(t);
    return [{ ...label, t, ...extent }];
  });
  if (guessed) return [{ ...guessed, t: stepOf(guessed.t, range), visible: true, guess: true, covered: Boolean(labelAt(labels, guessed.t)) }, ...places];
  const query = places.find(({ visible }) => visible);
  return query ? [query, ...places.filter((place) => place !== query)] : [];
};
