// Images of frames from the server. If it refuses one, the page shows its message and waits before the next request.

import { Frames } from "./player.js";
import { ask } from "./server.js";

const RETRY_MS = 5000;

export class Images extends Frames {
  // refused(error) gets the reason why an image is missing.
  constructor(count, address, arrived, refused, held) {
    super(count, address, arrived, held);
    this.refused = refused;
  }

  // An image element tells no reason, so the address is fetched once more.
  async failed(t) {
    const error = await ask(this.address(t)).then(() => null, (reason) => reason);
    setTimeout(() => this.images.delete(t), error && !error.unreached ? RETRY_MS : RETRY_MS / 20);
    if (error && !error.unreached && !error.unknown) this.refused(error); // the page tells of a lost connection, and old results expire
  }
}
