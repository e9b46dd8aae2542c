import { ApiError, Errors, UNFINISHED_JOBS } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import { errorOf, type Refusal } from '../../../base/model/refusal.ts';
import { recordChanges } from '../../../core/broker/access/changes.ts';
import type { Verdict } from '../../../core/broker/produce/write-policy.ts';
import { onGroup, onTopic } from '../../../core/broker/use-cases/rights.ts';
import { isAudited, refusalOf } from '../../../core/broker/use-cases/use-case.ts';
import type { FeatureContext } from '../../feature-services.ts';
import { ErasedKeys, type Erasure } from '../broker/erasure.ts';
import { JobGuard, type MarkerWrite } from '../broker/erasures/job-guard.ts';
import { KeyedPartition } from '../broker/keyed-partition.ts';
import type { EraseGuard } from '../broker/keyed-writes.ts';

/** More than the search for jobs takes. */
const CHECK_MS = 5_000;

/** Checks and audits the erase markers of a caller. Write alone only adds to a history. */
export class Erasing implements EraseGuard {
  readonly #context: FeatureContext;

  constructor(context: FeatureContext) {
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

  guardOf(write: MarkerWrite, erased: ErasedKeys): JobGuard {
    const { access, caller } = this.#context;
    return new JobGuard(this.#context, write, erased, (queue) =>
      access.shows(caller, onGroup('Describe', queue)),
    );
  }

  waitOf(place: TopicPartition, records: Uint8Array): Verdict['wait'] {
    const guard = this.guardOf(place, ErasedKeys.ofBatches(records));
    if (!guard.mayRefuse) return undefined;
    return async (append) => {
      try {
        const keyed = new KeyedPartition(this.#context, { ...place, topicId: '' }, [], CHECK_MS);
        await whenAllowed(keyed, guard, append);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        // A producer waits by repeating, which each one does after this error.
        const isWait = error.error === UNFINISHED_JOBS || error.error.retriable;
        throw isWait ? new ApiError(Errors.NOT_ENOUGH_REPLICAS, error.message) : error;
      }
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

/** Nothing waits between the last check and `append`, so no event can come between. */
async function whenAllowed(
  keyed: KeyedPartition,
  guard: JobGuard,
  append: () => void,
): Promise<void> {
  for (;;) {
    const tables = await keyed.tables();
    const newest = (await tables.lookUp(guard.keys.map((key) => tables.hashOfKey(key))))();
    if (newest === undefined || keyed.currentTables !== tables) continue;
    const checking = guard.check(keyed, newest);
    if (checking === undefined) return append();
    await checking;
  }
}
