import type { Clock } from '../../../base/env/ports.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';

/** The hashes of the keys that have unfinished jobs; undefined while they are unknown. */
export type BusyKeys = ReadonlySet<number> | undefined;

type Ends = readonly number[];

const SHARED_MS = 100;

/** Lets the partitions of a broker share a recent answer about the jobs from before a growth. */
export class GrowthAnswers {
  readonly #clock: Clock;
  /** A reset makes a new image of the queue, so it gets no older answer. */
  readonly #answers = new WeakMap<
    QueueImage,
    WeakMap<Ends, { readonly askedMs: number; readonly keys: Promise<BusyKeys> }>
  >();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  share(queue: QueueImage, ends: Ends, ask: () => Promise<BusyKeys>): Promise<BusyKeys> {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#answers.has(queue)) this.#answers.set(queue, new WeakMap());
    const ofQueue = this.#answers.get(queue)!;
    const known = ofQueue.get(ends);
    if (known !== undefined && nowMs - known.askedMs < SHARED_MS) return known.keys;
    const keys = ask();
    ofQueue.set(ends, { askedMs: nowMs, keys });
    return keys;
  }
}
