import type { Timers } from '../../base/env/ports.ts';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import type { CallOptions } from '../api/calls.ts';
import type { RecordPlace } from '../api/records.ts';
import { Deadline } from '../deadline.ts';
import { argumentError } from '../errors.ts';
import { milliseconds, onlyKnown, partitionIndex, wholeNumber } from '../options.ts';
import type { Replay } from './replay.ts';

interface Wait extends RecordPlace {
  resolve(): void;
  readonly deadline: Deadline;
  /** The projection has passed the record, and checks whether it has missed a tombstone. */
  isDue: boolean;
}

/** The callers that wait until a projection has passed a record. */
export class RecordWaits {
  readonly #topics: readonly string[];
  readonly #timers: Timers;
  readonly #timeoutMs: number;
  /** By partition, the lowest offset last. No list is empty. */
  readonly #waits = new Map<string, Wait[]>();
  #ended: { readonly reason: unknown } | undefined;

  constructor(topics: readonly string[], timers: Timers, timeoutMs: number) {
    this.#topics = topics;
    this.#timers = timers;
    this.#timeoutMs = timeoutMs;
  }

  get isEmpty(): boolean {
    return this.#waits.size === 0;
  }

  /** Whether `settle` would end a wait. */
  hasDue(positionOf: (place: TopicPartition) => number | undefined): boolean {
    return this.#waits
      .values()
      .some((waits) => waits.at(-1)!.offset < (positionOf(waits[0]!) ?? -1));
  }

  async add(place: RecordPlace, options: CallOptions): Promise<void> {
    onlyKnown('`reached`', options, { signal: true, timeoutMs: true });
    if (!this.#topics.includes(place?.topic)) {
      throw argumentError(
        `\`reached\` takes the result of a write to ${this.#topics.join(' or ')}, not one with the topic ${place?.topic}`,
      );
    }
    const { topic } = place;
    const partition = partitionIndex(place.partition, topic);
    const offset = wholeNumber('the offset for `reached`', place.offset, { min: -1 });
    const timeoutMs = milliseconds('timeoutMs', options.timeoutMs ?? this.#timeoutMs, 1);
    if (this.#ended !== undefined) throw this.#ended.reason;
    const name = partitionName(place);
    const subject = `the wait for offset ${offset} of ${name}`;
    const deadline = new Deadline(subject, timeoutMs, this.#timers, options.signal);
    const { promise, resolve } = Promise.withResolvers<void>();
    const wait = { topic, partition, offset, resolve, deadline, isDue: false };
    const waits = this.#waits.get(name) ?? [];
    waits.splice(waits.findLastIndex((other) => other.offset >= offset) + 1, 0, wait);
    this.#waits.set(name, waits);
    try {
      await deadline.race(promise);
    } finally {
      waits.splice(waits.lastIndexOf(wait), 1);
      if (waits.length === 0) this.#waits.delete(name);
      deadline.dispose();
    }
  }

  /**
   * A replay that has passed a record may have missed its tombstone. Such a wait goes on until the
   * rebuild has passed it.
   *
   * @param positionOf the offset of the first record that the projection lacks
   */
  settle(
    replay: Pick<Replay<unknown, unknown>, 'confirmTombstones'>,
    positionOf: (place: TopicPartition) => number | undefined,
  ): void {
    const due: Wait[] = [];
    for (const waits of this.#waits.values()) {
      const position = positionOf(waits[0]!) ?? -1;
      const first = waits.findLastIndex(({ offset }) => offset >= position) + 1;
      for (let at = waits.length - 1; at >= first; at--)
        if (!waits[at]!.isDue) due.push(waits[at]!);
    }
    if (due.length === 0) return;
    for (const wait of due) wait.isDue = true;
    void replay.confirmTombstones().then((isWhole) => {
      for (const wait of due) {
        wait.isDue = isWhole;
        if (isWhole) wait.resolve();
      }
    });
  }

  /** Fails all waits, and all later ones. */
  end(reason: unknown): void {
    this.#ended ??= { reason };
    for (const { deadline } of [...this.#waits.values()].flat()) deadline.end(reason);
    this.#waits.clear();
  }
}
