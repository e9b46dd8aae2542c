import { crc32c } from '../../../base/codec/crc32c.ts';
import { partitionForKey } from '../../../base/codec/murmur2.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import { cursorOf, eventAt, isMarker, type SourceEvent } from './appends.ts';
import { type CopiedBatch, copiedBatch, eventsOf, positionOf } from './copied-batch.ts';
import { refused, type Store } from './store.ts';

const REQUEST_BYTES = 1024 * 1024;
/** The keys of a partition are spread over this many checksums. */
const SUMS = 4096;

/** Where the events of a store come from. */
export interface Source {
  /** The setting `copy.source`. */
  readonly id: string;
  readonly partitionCount: number;
  /** The events get offsets from here on. */
  readonly firstOffset: number;
  /** Another run may get other events, so those that are passed over must be compared. */
  readonly mayDiffer: boolean;
}

/**
 * One partition of a store that is being filled. Its log alone tells how far it has come: a write
 * counts only if the log ends where this object has last seen it. Otherwise it reads what an
 * earlier attempt or another command has stored, and leaves that out.
 */
export class FilledPartition {
  /** The events that it has. */
  count = 0;
  /** Whether the partition has a record that no copy wrote. */
  isUsed = false;
  readonly #store: Store;
  readonly #index: number;
  readonly #source: Source;
  /** By partition of the source, the offset before which all events for this partition are here. */
  readonly #positions = new Map<number, number>();
  #end = 0;
  #firstOffset: number | undefined;
  /** Checksums of the events that were found here, and of those that were left out for them. */
  #unchecked: { found: Uint32Array; given: Uint32Array } | undefined;

  constructor(store: Store, index: number, source: Source) {
    this.#store = store;
    this.#index = index;
    this.#source = source;
  }

  /** No event has, or will get, a lower offset. */
  get firstOffset(): number {
    return this.#firstOffset ?? Math.max(this.#end, this.#source.firstOffset);
  }

  /** Where the copied events end. */
  get end(): number {
    return this.#end;
  }

  positionIn(source: number): number {
    return this.#positions.get(source) ?? 0;
  }

  /** Learns what others have stored before an end. */
  async catchUp(end: number): Promise<void> {
    for await (const piece of this.#store.read(this.#index, this.#end, end)) {
      for (const batch of splitBatches(piece.batches)) {
        if (batch.recordCount > 0) {
          const position = positionOf(batch);
          this.isUsed ||= position === undefined;
          if (position === undefined) return;
          const cursor = cursorOf(batch);
          cursor.advance();
          this.#positions.set(partitionForKey(cursor.key!, this.#source.partitionCount), position);
          this.#firstOffset ??= batch.baseOffset;
          this.count += batch.recordCount;
          if (this.#source.mayDiffer) {
            this.#unchecked ??= { found: new Uint32Array(SUMS), given: new Uint32Array(SUMS) };
            do addTo(this.#unchecked.found, eventAt(cursor, 0));
            while (cursor.advance());
          }
        }
        this.#end = batch.nextOffset;
      }
    }
  }

  /** What the partition lacks of these batches. Each batch must pass here once, and in order. */
  lacking(batches: readonly CopiedBatch[]): CopiedBatch[] {
    return batches.flatMap((batch) => {
      const { source, offsets } = batch;
      const position = this.positionIn(source);
      if (offsets[0]! >= position) {
        this.checkInput();
        return batch;
      }
      if (offsets.at(-1)! < position && this.#unchecked === undefined) return [];
      const events = eventsOf(batch);
      for (const event of events) if (event.offset < position) this.#compare(event, position);
      const rest = events.filter(({ offset }) => offset >= position);
      if (rest.length === 0) return [];
      this.checkInput();
      return copiedBatch(source, rest);
    });
  }

  /** @throws VarveError unless all events that were found here have come from the input again */
  checkInput(): void {
    if (this.#unchecked === undefined) return;
    const { name } = this.#store.topic;
    throw refused(
      `${name} has other events than the first ${this.positionIn(0)} of this input; give the events of the earlier import in the same order, or delete ${name} and import again; two exports of one store can differ, so export to a file and import that`,
    );
  }

  /** Stores what it lacks. Without batches it only skips the offsets before the first. */
  async write(batches: readonly CopiedBatch[]): Promise<void> {
    let left = this.lacking(batches);
    while (left.length > 0 || this.#end < this.firstOffset) {
      let bytes = 0;
      const tooMany = left.findIndex((batch, at) => {
        bytes += batch.bytes.length;
        return at > 0 && bytes > REQUEST_BYTES;
      });
      const sent = left.slice(0, tooMany < 0 ? left.length : tooMany);
      const { isStored, endOffset } = await this.#store.fill(this.#index, {
        source: this.#source.id,
        endOffset: this.#end,
        firstOffset: this.firstOffset,
        batches: Buffer.concat(sent.map((batch) => batch.bytes)),
      });
      if (isStored) {
        this.#note(sent, endOffset);
        left = left.slice(sent.length);
        continue;
      }
      await this.catchUp(endOffset);
      left = this.lacking(left);
      if (this.isUsed && left.length > 0) throw inUse(this.#store);
      if (this.isUsed) return;
    }
  }

  #note(stored: readonly CopiedBatch[], endOffset: number): void {
    if (stored.length > 0) this.#firstOffset = this.firstOffset;
    for (const { source, offsets } of stored) {
      this.#positions.set(source, offsets.at(-1)! + 1);
      this.count += offsets.length;
    }
    this.#end = endOffset;
  }

  #compare(event: SourceEvent, position: number): void {
    const sums = this.#unchecked;
    if (sums === undefined) return;
    addTo(sums.given, event);
    if (event.offset + 1 < position) return;
    if (sums.given.every((sum, at) => sum === sums.found[at])) this.#unchecked = undefined;
    this.checkInput();
  }
}

export const inUse = ({ topic }: Store): Error =>
  refused(`${topic.name} has events that programs have written; choose a new name`);

/** A sum begins anew at an erase marker, as the cleaner may have removed the key's events. */
function addTo(sums: Uint32Array, event: SourceEvent): void {
  const { key, value, headers } = event;
  const at = crc32c(key) % SUMS;
  let sum = crc32c(key, isMarker(event) ? 0 : sums[at]!);
  for (const header of headers) {
    sum = crc32c(Buffer.from(header.key), sum);
    if (header.value !== null) sum = crc32c(header.value, sum);
  }
  sums[at] = value === null ? sum : crc32c(value, sum);
}
