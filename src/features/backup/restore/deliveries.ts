import type { Outbox } from '../../schedules/rules/stored-records.ts';
import type { Archive } from '../archive.ts';
import { type Entry, isPage } from '../manifest.ts';
import { allChunksOf, batchesOf, type History } from './history.ts';

/** A record gets the time of its delivery from another broker than the one that found it due. */
const CLOCK_SLACK_MS = 3_600_000;

/**
 * Tells on which side of a partition's end an outbox has arrived. Its batch names its producer and
 * its serial, and the serials of a producer rise.
 */
export class Deliveries {
  readonly #archive: Archive;
  readonly #history: History;
  readonly #end: number;
  #unread: Entry[];
  /** The batches from this offset on have been read. */
  #readFrom: number;
  /** By producer. */
  readonly #lastBefore = new Map<number, number>();
  readonly #firstBehind = new Map<number, number>();

  constructor(archive: Archive, history: History, end: number) {
    this.#archive = archive;
    this.#history = history;
    this.#end = end;
    this.#unread = allChunksOf(history);
    this.#readFrom = history.end;
  }

  async isBefore({ dueMs, producerId, serial }: Outbox): Promise<boolean> {
    const mayHaveIt = ({ latestMs }: Entry): boolean => latestMs >= dueMs - CLOCK_SLACK_MS;
    while (!this.#lastBefore.has(producerId) && this.#unread.some(mayHaveIt))
      await this.#readLast();
    return serial <= (this.#lastBefore.get(producerId) ?? -1);
  }

  async isBehind({ producerId, serial }: Outbox): Promise<boolean> {
    while (this.#unread.length > 0 && this.#readFrom > this.#end) await this.#readLast();
    return serial >= (this.#firstBehind.get(producerId) ?? Number.POSITIVE_INFINITY);
  }

  async #readLast(): Promise<void> {
    const last = this.#unread.pop()!;
    if (isPage(last)) {
      const entries = await this.#archive.readPage(this.#history.folder, last);
      this.#unread = [...this.#unread, ...entries].sort((a, b) => a.from - b.from);
      return;
    }
    const { from } = last;
    for await (const batches of batchesOf(this.#archive, this.#history, from, this.#readFrom))
      for (const { baseOffset, producerId, producerEpoch: serial } of batches) {
        const [serials, pick] =
          baseOffset < this.#end ? [this.#lastBefore, Math.max] : [this.#firstBehind, Math.min];
        serials.set(producerId, pick(serial, serials.get(producerId) ?? serial));
      }
    this.#readFrom = from;
  }
}
