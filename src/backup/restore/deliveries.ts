import { splitBatches } from '../../records/validate-batch.ts';
import type { Outbox } from '../../schedule/stored-records.ts';
import type { Archive } from '../archive.ts';
import { type Chunk, chunksOf } from '../manifest.ts';
import type { History } from './history.ts';

/** A record gets the time of its delivery from another broker than the one that found it due. */
const CLOCK_SLACK_MS = 3_600_000;

/**
 * Tells on which side of a partition's end an outbox has arrived. Its batch names its producer and
 * its serial, and the serials of a producer rise.
 */
export class Deliveries {
  readonly #archive: Archive;
  readonly #folder: string;
  readonly #end: number;
  readonly #unread: Chunk[];
  /** By producer. */
  readonly #lastBefore = new Map<number, number>();
  readonly #firstBehind = new Map<number, number>();

  constructor(archive: Archive, history: History, end: number) {
    this.#archive = archive;
    this.#folder = history.folder;
    this.#end = end;
    this.#unread = chunksOf(history);
  }

  async isBefore({ dueMs, producerId, serial }: Outbox): Promise<boolean> {
    const mayHaveIt = ({ latestMs }: Chunk): boolean => latestMs >= dueMs - CLOCK_SLACK_MS;
    while (!this.#lastBefore.has(producerId) && this.#unread.some(mayHaveIt))
      await this.#readLast();
    return serial <= (this.#lastBefore.get(producerId) ?? -1);
  }

  async isBehind({ producerId, serial }: Outbox): Promise<boolean> {
    while ((this.#unread.at(-1)?.to ?? 0) > this.#end) await this.#readLast();
    return serial >= (this.#firstBehind.get(producerId) ?? Number.POSITIVE_INFINITY);
  }

  async #readLast(): Promise<void> {
    const bytes = await this.#archive.readChunk(this.#folder, this.#unread.pop()!);
    for (const { baseOffset, producerId, producerEpoch: serial } of splitBatches(bytes)) {
      const [serials, pick] =
        baseOffset < this.#end ? [this.#lastBefore, Math.max] : [this.#firstBehind, Math.min];
      serials.set(producerId, pick(serial, serials.get(producerId) ?? serial));
    }
  }
}
