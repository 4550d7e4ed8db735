// What is drawn on the picture besides tracks: lines and names of points, measures, the scale and the surface.

import { placeOf } from "./player.js";

const SHADE = "rgb(0 0 0 / .65)";
const [SCALE, SURFACE, WEAK] = ["#ffe066", "#5ee6ff", "#ffb020"];

// The lines that halve a shape in perspective, several times.
const halving = (corners, times) => {
  if (!times) return [];
  const cross = ([x, y, z = 1], [u, v, w = 1]) => [y * w - z * v, z * u - x * w, x * v - y * u]; // joins points, and cuts lines
  const point = ([x, y, z]) => [x / z, y / z];
  const sides = corners.map((corner, k) => cross(corner, corners[(k + 1) % 4]));
  const middle = point(cross(cross(corners[0], corners[2]), cross(corners[1], corners[3])));
  const on = sides.map((side, k) => point(cross(side, cross(middle, cross(sides[(k + 1) % 4], sides[(k + 3) % 4])))));
  return [[on[0], on[2]], [on[1], on[3]], ...corners.flatMap((corner, k) => halving([corner, on[k], middle, on[(k + 3) % 4]], times - 1))];
};

export const drawMarks = (context, app, view, radius, own) => {
  const { study, t } = app;
  const onto = ([x, y]) => [x * view.scale + view.x, y * view.scale + view.y];
  const line = (places, colour, width = 2, dash = []) => {
    if (!places.every(Boolean)) return;
    context.beginPath();
    for (const xy of places) context.lineTo(...onto(xy));
    if (places.length === 4) context.closePath();
    context.setLineDash(dash);
    for (const [strokeStyle, lineWidth] of [[SHADE, width + 1.5], [colour, width]]) Object.assign(context, { strokeStyle, lineWidth }).stroke();
    context.setLineDash([]);
  };
  const write = (text, xy, fillStyle) => {
    const [x, y] = onto(xy);
    Object.assign(context, { fillStyle, strokeStyle: SHADE, lineWidth: 3, font: "600 12px system-ui, sans-serif" });
    for (const draw of ["strokeText", "fillText"]) context[draw](text, x + 9, y - 8);
  };
  const place = (id) => {
    const found = app.findIn(own, id);
    const xy = found && placeOf(found.tracks, found.n, t);
    return xy?.[2] ? xy : null;
  };
  const corners = study.corners(t);
  if (corners.length) {
    const colour = study.surface.support[t] < Math.min(4, study.plane.ids.length) ? WEAK : SURFACE;
    for (const ends of halving(corners, 2)) line(ends, colour, 0.75);
    line(corners, colour);
  }
  const { points = [], lengths = [], unit = "m" } = app.asked?.drawn ?? study.options.scale ?? {};
  line(points, SCALE);
  lengths.slice(0, 4).forEach((length, k) => write(`${length} ${unit}`, points[k].map((a, axis) => (a + points[(k + 1) % 4][axis]) / 2), SCALE));
  for (const [fillStyle, handles] of [[SCALE, points], [SURFACE, study.plane?.look === "rigid" ? [] : corners]]) {
    for (const [x, y] of handles.map(onto)) Object.assign(context, { fillStyle }).fillRect(x - 4, y - 4, 8, 8);
  }
  for (const { id, lines = [], colour } of app.points.list) for (const other of lines) line([place(id), place(other)], colour, Math.min(radius / 2.5, 2));
  for (const { ids } of study.shown) if (ids.length > 1) line(ids.map(place), "#fff", 1, [4, 5]);
};
