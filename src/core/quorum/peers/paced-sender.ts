import type { Timers } from '../../../base/env/ports.ts';
import { entryBytes } from '../../raft/entry.ts';
import type { RaftMessage } from '../../raft/messages.ts';

/** The most bytes of entries per turn of the event loop; encoding them takes some milliseconds. */
const TURN_BYTES = 1024 * 1024;

interface Link {
  send(message: RaftMessage): void;
}

/**
 * Spreads appends over turns of the event loop, in order. A leader encodes each entry once for each
 * member, so a large entry in a large cluster would otherwise stop it. Other messages never wait.
 */
export class PacedSender {
  readonly #timers: Timers;
  #waiting: [Link, RaftMessage][] = [];
  /** Counted since the last wait, so that small appends need no timer. */
  #bytes = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  send(link: Link, message: RaftMessage): void {
    if (message.kind === 'append') {
      if (this.#bytes >= TURN_BYTES) {
        this.#waiting.push([link, message]);
        return;
      }
      for (const entry of message.entries) this.#bytes += entryBytes(entry);
      if (this.#bytes >= TURN_BYTES) this.#timers.nextTurn(() => this.#goOn());
    }
    link.send(message);
  }

  #goOn(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#bytes = 0;
    for (const [link, message] of waiting) this.send(link, message);
  }
}
