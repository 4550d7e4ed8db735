// The tables, players and sections of report.html, in one module with player.js and scene.js.

const all = (selector, root = document) => [...root.querySelectorAll(selector)];

// Tables: a click, Enter or Space on a heading sorts; rows without a value stay at the end.
const value = (cell) => {
  const text = cell.dataset.sort ?? cell.textContent.trim();
  return text === "" || Number.isNaN(Number(text)) ? text.toLowerCase() : Number(text);
};
const order = (a, b, sign) => {
  if (a === "" || b === "") return (a === "") - (b === "");
  if (typeof a === typeof b) return sign * (typeof a === "number" ? a - b : a.localeCompare(b, undefined, { numeric: true }));
  return typeof a === "number" ? -1 : 1;
};
const sort = (table, column, direction) => {
  const sign = direction === "ascending" ? 1 : -1;
  const body = table.tBodies[table.tBodies.length - 1];
  const rows = [...body.rows].map((row) => [value(row.cells[column]), row]);
  rows.sort((a, b) => order(a[0], b[0], sign));
  body.append(...rows.map((pair) => pair[1]));
  all("thead th", table).forEach((head, k) => head.setAttribute("aria-sort", k === column ? direction : "none"));
};
// On a narrow page each number stands under the name of its column; see report.css.
for (const table of all("table.scores, table.matrix")) {
  const names = all("thead th", table).map((head) => head.textContent);
  for (const cell of all("tbody td", table)) cell.dataset.name = names[cell.cellIndex];
}
for (const table of all("table.sortable")) {
  if (table.tBodies[table.tBodies.length - 1].rows.length < 2) continue;
  all("thead th", table).forEach((head, column) => {
    const button = document.createElement("button");
    button.type = "button";
    button.className = "sort";
    button.append(...head.childNodes);
    head.append(button);
    head.setAttribute("aria-sort", "none");
    const first = head.classList.contains("num") ? "descending" : "ascending";
    const other = first === "descending" ? "ascending" : "descending";
    button.addEventListener("click", () => sort(table, column, head.getAttribute("aria-sort") === first ? other : first));
  });
}

// Video by preset: which score is shown, and the best of each row.
const matrix = document.getElementById("matrix");
const choice = document.getElementById("choice");
const show = () => {
  const k = choice.selectedIndex;
  const better = Number(choice.options[k].dataset.better);
  for (const row of all("tbody tr", matrix)) {
    const cells = all(".cell", row).filter((cell) => !cell.dataset.state && cell.hasAttribute("data-t" + k));
    const shown = cells.filter((cell) => cell.getAttribute("data-v" + k) !== "");
    const numbers = shown.map((cell) => better * Number(cell.getAttribute("data-t" + k)));
    for (const cell of cells) {
      cell.textContent = cell.getAttribute("data-t" + k);
      cell.dataset.sort = cell.getAttribute("data-v" + k);
      cell.classList.remove("best");
    }
    if (better && shown.length > 1) shown.forEach((cell, n) => cell.classList.toggle("best", numbers[n] === Math.max(...numbers)));
  }
  for (const cell of all("[data-state]", matrix)) cell.dataset.sort = "";
  const sorted = matrix.querySelector("th[aria-sort$=ending]");
  if (sorted) sort(matrix, sorted.cellIndex, sorted.getAttribute("aria-sort"));
};
if (choice) {
  choice.addEventListener("change", show);
  show();
}
const find = document.getElementById("find");
if (find) {
  find.addEventListener("input", () => {
    const wanted = find.value.trim().toLowerCase();
    const hide = (element, name) => { element.hidden = !name.toLowerCase().includes(wanted); };
    for (const row of matrix ? all("tbody:last-of-type tr", matrix) : []) hide(row, row.cells[0].dataset.sort);
    for (const section of all("details.video")) hide(section, section.querySelector("h3").textContent);
  });
}

// Players: frames and tracks on a canvas. Hover or tap a track to follow it alone.
const FIGURE_SPACE = "\u2007"; // as wide as a digit, so that the slider keeps its length
const play = (root) => {
  const { fps, numbers, images, tracks, depths, layers } = JSON.parse(root.querySelector("script").textContent);
  const [canvas, slider, button, counter] = ["canvas", "input", ".transport button", ".transport output"].map((selector) => root.querySelector(selector));
  const presets = Object.fromEntries(Object.entries(tracks).map(([preset, data]) => [preset, readTracks(data)]));
  const [height, width] = Object.values(presets)[0].size;
  const tallest = root.closest(".leading") ? 48 : 72; // so that upright videos fit the screen
  for (const picture of all(".picture", root)) picture.style.maxWidth = `${tallest * width / height}vh`;
  const framesOf = (jpegs) => new Frames(jpegs.length, (t) => `data:image/jpeg;base64,${jpegs[t]}`, () => draw());
  const [frames, panels] = [framesOf(images), all(".picture", root)];
  const [depthFrames, layerFrames] = [depths, layers].map((named) => new Map(Object.entries(named).map(([name, jpegs]) => [name, framesOf(jpegs)])));
  let [shown, hovered, kept, playing] = [root.querySelector(".tabs [aria-pressed=true]")?.value, null, null, false];
  const framesIn = ({ dataset }) => (dataset.preset ? frames : layerFrames.get(dataset.layer) ?? depthFrames.get(shown));

  const draw = () => {
    const [t, dots, alone, scale] = [Number(slider.value), devicePixelRatio, hovered ?? kept, canvas.clientWidth / width];
    counter.textContent = `frame ${String(numbers[t]).padStart(String(numbers.at(-1)).length, FIGURE_SPACE)}`;
    slider.setAttribute("aria-valuetext", `frame ${numbers[t]}`);
    for (const panel of panels) {
      const [picture, now] = [framesIn(panel).at(t), presets[panel.dataset.preset]];
      const context = Object.assign(panel.firstChild, { width: width * scale * dots, height: height * scale * dots }).getContext("2d");
      context.scale(dots, dots);
      if (picture) context.drawImage(picture, 0, 0, width * scale, height * scale);
      if (panel.matches(".depth") && frames.at(t)) { // the frame shows through, so that one sees what is near
        Object.assign(context, { globalCompositeOperation: "luminosity", globalAlpha: 0.45 });
        context.drawImage(frames.at(t), 0, 0, width * scale, height * scale);
      }
      if (!now) continue;
      const without = new Set(alone === null ? [] : now.ids.filter((id) => id !== alone));
      drawTracks(context, now, t, { scale, x: 0, y: 0 }, { without, radius: alone === null ? Math.min(3, width * scale / 200) : 6, trail: alone === null ? 8 : now.frames });
      panel.querySelector("output").textContent = [panels.length > 1 && panel.dataset.preset, alone].filter(Boolean).join(": ");
    }
  };
  const under = (event) => {
    const [scale, now] = [canvas.clientWidth / width, presets[event.target.parentNode.dataset.preset]];
    const n = nearest(now, Number(slider.value), event.offsetX / scale, event.offsetY / scale, 16 / scale);
    return n < 0 ? null : now.ids[n];
  };
  const hover = (id) => {
    if (id !== hovered) {
      hovered = id;
      draw();
    }
  };
  for (const one of all("[data-preset] canvas", root)) {
    one.addEventListener("pointermove", (event) => { if (event.pointerType === "mouse") hover(under(event)); });
    one.addEventListener("pointerleave", () => hover(null));
    one.addEventListener("click", (event) => {
      const id = under(event);
      kept = id === kept ? null : id;
      draw();
    });
  }
  for (const tab of all(".tabs button", root)) {
    tab.addEventListener("click", () => {
      shown = tab.value;
      for (const other of all(".tabs button", root)) other.setAttribute("aria-pressed", String(other === tab));
      draw();
    });
  }
  slider.addEventListener("input", draw);
  addEventListener("resize", draw);

  const step = (due) => (now) => {
    if (!playing || !canvas.offsetParent) {
      toggle(false); // its section was closed
      return;
    }
    const next = (Number(slider.value) + 1) % images.length;
    if (now >= due && panels.every((panel) => framesIn(panel).at(next))) {
      slider.value = next;
      for (const panel of panels) framesIn(panel).prefetch(next, 12);
      draw();
      due = Math.max(due + 1000 / fps, now - 100);
    }
    requestAnimationFrame(step(due));
  };
  const toggle = (on) => {
    if (on && !playing) requestAnimationFrame(step(0));
    playing = on;
    button.textContent = on ? "❚❚" : "▶";
    button.setAttribute("aria-label", on ? "Pause" : "Play");
  };
  button.addEventListener("click", () => toggle(!playing));
  slider.addEventListener("pointerdown", () => toggle(false));
  if (root.closest(".leading")) {
    slider.value = 0;
    toggle(!matchMedia("(prefers-reduced-motion: reduce)").matches);
  }
  draw();
};
// A player is made when its section is open: decoding all of a long page would take seconds.
const started = new WeakSet();
const start = () => {
  for (const player of all(".player")) {
    if (started.has(player) || player.closest("details:not([open])") || !player.querySelector("canvas")) continue;
    started.add(player);
    play(player);
    all(".scene", player).forEach(showScene);
  }
};
start();

// Sections: a link to a video opens it; a closed one stops playing.
const sections = all("details.video");
const reveal = () => {
  const target = location.hash ? document.getElementById(location.hash.slice(1)) : null;
  if (target && target.matches("details")) {
    target.open = true;
    target.scrollIntoView();
  }
};
addEventListener("hashchange", reveal);
reveal();
for (const section of sections) {
  section.addEventListener("toggle", () => {
    if (section.open) start();
    else for (const video of all("video", section)) video.pause();
  });
}
document.getElementById("open-all")?.addEventListener("click", () => { for (const section of sections) section.open = true; });
document.getElementById("close-all")?.addEventListener("click", () => { for (const section of sections) section.open = false; });

// A copy of the results may lack the linked files. A page on disk can only test them by opening them as videos.
// The answer is null for a video that plays, and otherwise the browser's error message.
const probes = new Map();
const probe = (address) => {
  if (!probes.has(address)) probes.set(address, new Promise((done) => {
    const video = Object.assign(document.createElement("video"), { preload: "metadata", src: address });
    video.onerror = () => done(video.error.message);
    video.onloadedmetadata = () => {
      video.removeAttribute("src"); // which frees its decoder
      video.load();
      done(null);
    };
  }));
  return probes.get(address);
};
// Another file is missing if it fails like one that does not exist, and unlike this page, which does.
const isMissing = async (address) => {
  const message = await probe(address);
  if (message === null) return false;
  if (address.endsWith(".mp4") && document.createElement("video").canPlayType('video/mp4; codecs="avc1.64001f"')) return true;
  return message !== await probe(location.pathname) && message === await probe("./.no-such-file");
};
const probed = new Set();
const withdrawMissing = async (section) => {
  if (section.open === false || probed.has(section)) return;
  probed.add(section);
  const elements = all('a[href^="./"], video', section);
  const addressOf = (element) => element.getAttribute("href") ?? element.getAttribute("src");
  const missing = [];
  for (const address of new Set(elements.map(addressOf))) if (await isMissing(address)) missing.push(address);
  if (!missing.length) return;
  for (const element of elements.filter((one) => missing.includes(addressOf(one)))) {
    if (element.matches("video")) element.closest(".player").remove(); // with its heading
    else element.replaceWith(`${element.textContent} (missing)`);
  }
  all("details.layers:not(:has(video))", section).forEach((empty) => empty.remove());
  const textContent = `These files are missing beside this page, or damaged: ${missing.map((address) => decodeURIComponent(address.slice(2))).join(", ")}.`;
  section.firstElementChild.after(Object.assign(document.createElement("div"), { className: "alert warn", role: "note", textContent }));
};
for (const section of [...all("[aria-labelledby=h-experiment]"), ...sections]) {
  section.addEventListener("toggle", () => withdrawMissing(section));
  withdrawMissing(section);
}
