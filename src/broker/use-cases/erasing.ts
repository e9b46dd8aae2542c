import type { TopicPartition } from '../../model/ids.ts';
import { errorOf, type Refusal } from '../../model/refusal.ts';
import { recordChanges } from '../access/changes.ts';
import type { Erasure } from '../keys/erasure.ts';
import type { EraseGuard } from '../keys/keyed-writes.ts';
import { onTopic } from './rights.ts';
import { type Context, isAudited, refusalOf } from './use-case.ts';

/** Checks and audits the erase markers of a caller. Write alone only adds to a history. */
export class Erasing implements EraseGuard {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  refusal(topic: string): Refusal | undefined {
    const refusal = refusalOf(this.#context, [onTopic('Write', topic), onTopic('Read', topic)]);
    if (refusal === undefined || refusal.error.retriable) return refusal;
    return {
      error: refusal.error,
      detail: `an erase marker needs Write and Read: ${refusal.detail}`,
    };
  }

  record({ topic, partition }: TopicPartition, erasure: Erasure, result: unknown): void {
    const { audit, caller } = this.#context;
    if (!isAudited(this.#context)) return;
    const kind = { action: 'erase', isRoutine: false };
    recordChanges(audit, caller, kind, [{ topic, partition, ...erasure }], result);
  }

  /** Runs a write with markers. `outcomeOf` finds a failure that it does not throw. */
  async run<Result>(
    place: TopicPartition,
    erasure: Erasure,
    write: () => Promise<Result>,
    outcomeOf: (result: Result) => unknown = (result) => result,
  ): Promise<Result> {
    try {
      const refusal = this.refusal(place.topic);
      if (refusal !== undefined) throw errorOf(refusal);
      const result = await write();
      this.record(place, erasure, outcomeOf(result));
      return result;
    } catch (error) {
      this.record(place, erasure, error);
      throw error;
    }
  }
}
