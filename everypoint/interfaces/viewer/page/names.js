// The names of points on the picture. None covers a point or another name, and a small animal has only its own.

import { placeOf } from "./player.js";
import { inGrid, partOf } from "./points.js";

const MOST = 300; // points that are looked at
const HEIGHT = 14; // px of a name
const ROOM = 22; // px between neighbouring parts from which on they are named
const TURNS = [0, 1, -1, 2, -2].map((k) => (k * Math.PI) / 4); // from the direction away from the animal

const apart = (a, b) => Math.hypot(a.x - b.x, a.y - b.y);

// The median distance of points to their nearest neighbours.
const spacing = (points) => points.map((a) => Math.min(...points.filter((b) => b !== a).map((b) => apart(a, b)))).sort((a, b) => a - b)[points.length >> 1];

// The user's points that lie in this frame, also occluded ones, and have a name: { x, y } on the canvas, text, group, chosen.
export const onScreen = (app, view, own = app.own) => app.points.list.filter((point) => !/^point-\d+$/.test(partOf(point)) && !inGrid(point.name)).slice(0, MOST).flatMap((point) => {
  const found = app.findIn(own, point.id);
  const [x, y] = found ? placeOf(found.tracks, found.n, app.t) : [];
  return found && app.camera.contains(x, y) ? [{ x: x * view.scale + view.x, y: y * view.scale + view.y, text: partOf(point), group: point.group ?? "", chosen: app.marked.has(point.id) }] : [];
});

// The radius of discs, so that those of close points leave the animal in sight.
export const radiusOf = (points, most) => (points.length > 2 ? Math.min(Math.max(spacing(points) / 4, 2), most) : most);

// Where names go: { text, left, top, width }. measure(text) gives a width.
export const placeNames = (points, radius, measure) => {
  const placed = [];
  const covers = ({ left, top, width }, { x, y }) => x > left - radius && x < left + width + radius && y > top - radius && y < top + HEIGHT + radius;
  const meet = (a, b) => a.left < b.left + b.width + 3 && b.left < a.left + a.width + 3 && Math.abs(a.top - b.top) < HEIGHT;
  const put = (text, { x, y }, angles, always = false) => {
    const [width, gap] = [measure(text), radius + 3];
    const boxes = angles.map((angle) => {
      const [right, down] = [Math.cos(angle), Math.sin(angle)].map((part) => part / Math.max(Math.abs(Math.cos(angle)), Math.abs(Math.sin(angle))));
      return { text, width, left: x + right * (gap + width / 2) - width / 2, top: y + down * (gap + HEIGHT / 2) - HEIGHT / 2 };
    });
    const free = boxes.find((box) => !points.some((point) => covers(box, point)) && !placed.some((other) => meet(box, other)));
    if (free || always) placed.push(free ?? boxes[0]);
  };
  const groups = [...new Set(points.map(({ group }) => group))].map((name) => {
    const parts = points.filter(({ group }) => group === name);
    const [x, y] = ["x", "y"].map((axis) => parts.reduce((sum, part) => sum + part[axis], 0) / parts.length);
    return { name, parts, x, y, small: parts.length > 2 && spacing(parts) < ROOM };
  });
  const outwards = (part, { x, y, parts }) => TURNS.map((turn) => turn + (parts.length > 1 ? Math.atan2(part.y - y, part.x - x) : -Math.PI / 4));
  const alone = points.filter(({ chosen }) => chosen).length === 1;
  for (const group of groups) for (const part of group.parts) if (alone && part.chosen) put(part.text, part, outwards(part, group), true);
  for (const group of groups) {
    const { name, parts, x, small } = group;
    const ys = parts.map(({ y }) => y);
    const count = placed.length;
    if (small && name) put(name, { x, y: Math.min(...ys) }, [-Math.PI / 2]);
    if (small && name && placed.length === count) put(name, { x, y: Math.max(...ys) }, [Math.PI / 2]);
    for (const part of small ? [] : parts) if (!(alone && part.chosen)) put(part.text, part, outwards(part, group));
  }
  return placed;
};

export const drawNames = (context, points, radius) => {
  context.save();
  Object.assign(context, { fillStyle: "#fff", strokeStyle: "rgb(0 0 0 / .65)", lineWidth: 3, lineJoin: "round", font: "600 12px system-ui, sans-serif" });
  for (const { text, left, top } of placeNames(points, radius, (name) => context.measureText(name).width)) {
    for (const draw of ["strokeText", "fillText"]) context[draw](text, left, top + HEIGHT - 3);
  }
  context.restore();
};
