// Keeps one request for news of the tracks open until all of them are final.

const [SHORT, LONG] = [20, 200]; // ms between two requests, in which news gather: few after a click, more later

const pause = (milliseconds) => new Promise((done) => { setTimeout(done, milliseconds); });

export class Follower {
  // ask(signal) gives the next answer, or null if there is nothing to follow; heard(answer) takes it in.
  constructor(ask, heard, failed) {
    Object.assign(this, { ask, heard, failed, done: true, control: null, timer: 0 });
  }

  // Call this when something else is to be followed, with some milliseconds to wait if that may soon change again.
  again(wait = 0) {
    clearTimeout(this.timer);
    if (wait) this.timer = setTimeout(() => this.run(), wait);
    else this.run();
  }

  // Call this when the same is to be followed in another order, after some milliseconds without a further call.
  turn(wait) {
    if (this.done) return;
    clearTimeout(this.timer);
    this.timer = setTimeout(() => { if (!this.done) this.run(); }, wait);
  }

  stop() {
    clearTimeout(this.timer);
    this.control?.abort();
  }

  async run() {
    this.stop();
    const { signal } = this.control = new AbortController();
    try {
      this.done = false;
      for (let rest = SHORT; !this.done; rest = Math.min(2 * rest, LONG)) {
        const answer = await this.ask(signal);
        if (signal.aborted) return;
        this.done = !answer || answer.done;
        this.heard(answer);
        await pause(rest);
      }
    } catch (error) {
      if (signal.aborted) return;
      this.done = true;
      this.heard(null);
      this.failed(error);
    }
  }
}
