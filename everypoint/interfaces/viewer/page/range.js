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

// The query and then the corrections; none if there is no query. guess: the { t, x, y } from which a point is tracked
// if it has no visible label here. That is no label, and is never saved.
export const placesOf = (labels, range, guess = null) => {
  const start = hasQuery(labels, range) ? null : guess;
  const keepsFrame = ({ t }) => isOpen(t, range) && t !== start?.t;
  const taken = new Set([...labels.filter(keepsFrame), ...start ? [start] : []].map(({ t }) => stepOf(t, range)));
  const places = labels.flatMap((label) => {
    const end = label.until === undefined ? {} : { until: Math.min(stepOf(label.until, range), range.frames - 1) };
    if (keepsFrame(label)) return [{ ...label, t: stepOf(label.t, range), ...end }];
    let t = Math.max(stepOf(label.t, range) + 1, 0); // an occlusion starts in its first open frame without a label
    while (taken.has(t)) t += 1;
    if (label.until === undefined || t > end.until) return [];
    taken.add(t);
    return [{ ...label, t, ...end }];
  });
  if (start) return [{ ...start, t: stepOf(start.t, range), visible: true, guess: true, covered: Boolean(labelAt(labels, start.t)) }, ...places];
  const query = places.find(({ visible }) => visible);
  return query ? [query, ...places.filter((place) => place !== query)] : [];
};
