// What the server is working on: each task with its progress, and a button that stops it.

import { post } from "./server.js";

export class Tasks {
  constructor(root, app) {
    Object.assign(this, { root, app, lines: new Map() });
  }

  show(tasks) {
    for (const [id, line] of this.lines) {
      if (tasks.some((task) => task.id === id)) continue;
      line.remove();
      this.lines.delete(id);
    }
    for (const { id, title, share } of tasks) {
      const [text, bar] = (this.lines.get(id) ?? this.add(id)).children;
      if (text.textContent !== title) text.textContent = title; // else it would be read out again
      if (share === null) bar.removeAttribute("value");
      else bar.value = share;
    }
  }

  add(id) {
    const { app } = this;
    const line = document.getElementById("task").content.firstElementChild.cloneNode(true);
    line.querySelector("button").addEventListener("click", () => post(app.address(`/tasks/${id}/stop`)).then(app.document.poll, app.failed));
    this.lines.set(id, line);
    this.root.append(line);
    return line;
  }
}
