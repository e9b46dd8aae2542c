import type { Timers } from '../../base/env/ports.ts';
import { type Output, OutputClosedError } from './output.ts';

/** A line of the input that is stored, or scheduled. */
export type Acknowledgement =
  | { readonly line: number; readonly partition: number; readonly offset: number }
  | { readonly line: number; readonly id: string };

export interface ReportEvents {
  /** The acknowledgements of this many input lines, with this many bytes, were written. */
  onWritten(lines: number, bytes: number): void;
  /** The output has failed for another reason than a closed pipe. */
  onError(error: unknown): void;
}

/**
 * Writes a JSON line per acknowledgement, in one write per turn of the event loop. The caller must
 * pause while too many are unwritten: that is how a slow reader slows the command down.
 */
export class AcknowledgementReport {
  readonly #timers: Timers;
  readonly #output: Output;
  readonly #events: ReportEvents;
  #text = '';
  #lines = 0;
  #bytes = 0;
  #isWriting = false;

  constructor(timers: Timers, output: Output, events: ReportEvents) {
    this.#timers = timers;
    this.#output = output;
    this.#events = events;
  }

  /** @param bytes the size of the input line */
  add(acknowledgement: Acknowledgement, bytes: number): void {
    this.#text += `${JSON.stringify(acknowledgement)}\n`;
    this.#lines++;
    this.#bytes += bytes;
    if (this.#isWriting) return;
    this.#isWriting = true;
    this.#timers.nextTurn(() => void this.#write());
  }

  async #write(): Promise<void> {
    while (this.#lines > 0) {
      const text = this.#text;
      const lines = this.#lines;
      const bytes = this.#bytes;
      this.#text = '';
      this.#lines = 0;
      this.#bytes = 0;
      try {
        // More may be added meanwhile.
        await this.#output.write(text);
      } catch (error) {
        // The records matter more than their report: they are still delivered if its pipe closes.
        if (!(error instanceof OutputClosedError)) this.#events.onError(error);
      }
      this.#events.onWritten(lines, bytes);
    }
    this.#isWriting = false;
  }
}
