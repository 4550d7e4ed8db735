// A camera's path in a cloud of points, which the pointer and the arrow keys turn. The axes are OpenCV's: y is down.

const PIXELS_PER_RADIAN = 200;
const FRUSTUMS = 8; // along the path

const quantile = (values, share) => [...values].sort((a, b) => a - b)[Math.floor(share * (values.length - 1))];
const distance = (a, b) => Math.hypot(...a.map((value, axis) => value - b[axis]));
const placed = (pose, [x, y, z]) => pose.map((row) => row[0] * x + row[1] * y + row[2] * z + row[3]);

const showScene = (root) => {
  const { points, colours, poses, corners } = JSON.parse(root.querySelector("script").textContent);
  const canvas = root.querySelector("canvas");
  const path = poses.map((pose) => placed(pose, [0, 0, 0]));
  // Far points must not shrink the picture, so it spans the path and the nearer points.
  const cloud = points.length ? points : path;
  const ends = (axis, share, choose) => choose(quantile(cloud.map((point) => point[axis]), share), ...path.map((point) => point[axis]));
  const [low, high] = [[0, 1, 2].map((axis) => ends(axis, 0.15, Math.min)), [0, 1, 2].map((axis) => ends(axis, 0.7, Math.max))];
  const [middle, size] = [low.map((value, axis) => (value + high[axis]) / 2), distance(low, high) || 1];
  const view = { yaw: -0.4, pitch: 0.5, zoom: 1 };

  const project = (point) => {
    const [x, y, z] = point.map((value, axis) => (value - middle[axis]) / size);
    const [across, along] = [x * Math.cos(view.yaw) + z * Math.sin(view.yaw), z * Math.cos(view.yaw) - x * Math.sin(view.yaw)];
    const [down, away] = [y * Math.cos(view.pitch) - along * Math.sin(view.pitch), along * Math.cos(view.pitch) + y * Math.sin(view.pitch)];
    const scale = 0.8 * view.zoom * canvas.height;
    return [canvas.width / 2 + scale * across, canvas.height / 2 + scale * down, away];
  };
  const draw = () => {
    const dots = devicePixelRatio;
    const context = Object.assign(canvas, { width: canvas.clientWidth * dots, height: canvas.clientHeight * dots }).getContext("2d");
    for (const [[x, y], colour] of points.map((point, n) => [project(point), colours[n]]).sort((a, b) => b[0][2] - a[0][2])) {
      context.fillStyle = `rgb(${colour})`;
      context.fillRect(x - 1.5 * dots, y - 1.5 * dots, 3 * dots, 3 * dots);
    }
    const line = (through, colour, width) => {
      Object.assign(context, { strokeStyle: colour, lineWidth: width * dots }).beginPath();
      for (const point of through) context.lineTo(...project(point).slice(0, 2));
      context.stroke();
    };
    for (const k of new Set(Array.from({ length: FRUSTUMS }, (_, n) => Math.round(n * (poses.length - 1) / (FRUSTUMS - 1))))) {
      const [a, b, c, d] = corners.map((ray) => placed(poses[k], ray.map((value) => 0.025 * size * value)));
      line([a, b, c, d, a, path[k], b, c, path[k], d], k ? "#ffb454" : "#4fd6a0", 1);
    }
    line(path, "#ff5a4d", 2);
  };
  const turn = (right, down) => {
    view.yaw -= right / PIXELS_PER_RADIAN;
    view.pitch = Math.max(-Math.PI / 2, Math.min(Math.PI / 2, view.pitch + down / PIXELS_PER_RADIAN));
    draw();
  };
  canvas.addEventListener("pointerdown", (event) => canvas.setPointerCapture(event.pointerId));
  canvas.addEventListener("pointermove", (event) => { if (event.buttons) turn(event.movementX, event.movementY); });
  canvas.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: [-20, 0], ArrowRight: [20, 0], ArrowUp: [0, -20], ArrowDown: [0, 20] }[event.key];
    if (!step) return;
    event.preventDefault();
    turn(...step);
  });
  root.querySelector("input").addEventListener("input", (event) => {
    view.zoom = 2 ** event.target.value;
    draw();
  });
  addEventListener("resize", draw);
  draw();
};
