// A round magnifier beside a point that is being placed.

const RADIUS = 64; // px of the canvas
const ASIDE = 84; // from the point to its middle, in both directions

// Show the pixel (x, y) of a picture that covers the camera's frame, with a cross on it.
export const drawMagnifier = (context, picture, camera, view, [x, y]) => {
  const scale = Math.max(4 * view.scale, 2);
  const [px, py] = [x * view.scale + view.x, y * view.scale + view.y];
  const beside = (at) => (at > ASIDE + RADIUS ? at - ASIDE : at + ASIDE);
  context.save();
  context.translate(beside(px), beside(py));
  context.beginPath();
  context.arc(0, 0, RADIUS, 0, 2 * Math.PI);
  context.fillStyle = "#000";
  context.fill();
  context.save();
  context.clip();
  context.drawImage(picture, -x * scale, -y * scale, camera.width * scale, camera.height * scale);
  context.restore();
  for (const [dx, dy] of [[1, 0], [-1, 0], [0, 1], [0, -1]]) {
    context.moveTo(5 * dx, 5 * dy);
    context.lineTo(16 * dx, 16 * dy);
  }
  for (const [strokeStyle, lineWidth] of [["rgb(0 0 0 / .6)", 3.5], ["#fff", 1.5]]) Object.assign(context, { strokeStyle, lineWidth }).stroke();
  context.restore();
};
