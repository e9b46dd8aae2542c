import { unfinishedText } from '../../model/unfinished-jobs.ts';
import { ERASE_HEADER } from '../../records/erase-marker.ts';
import type { CallOptions } from '../api/calls.ts';
import type { Erased } from '../api/event-store.ts';
import { VarveError } from '../errors.ts';
import { Append, type AppendOutcome, type Change } from './append.ts';
import { shownKey } from './key-codec.ts';
import type { KeyedTopic } from './keyed-topic.ts';
import { eraseSnapshot } from './snapshots.ts';

/**
 * Appends an erase marker, and clears the snapshot of its key.
 *
 * @param warn is told of dropped jobs as soon as the marker is stored
 */
export async function eraseKey(
  topic: KeyedTopic,
  change: Omit<Change, 'values'>,
  call: CallOptions,
  warn: (text: string) => void,
): Promise<Erased> {
  const marking = { ...call, headers: { [ERASE_HEADER]: '' } };
  let outcome: AppendOutcome | undefined;
  try {
    outcome = await Append.run(topic, [{ ...change, values: [undefined] }], marking);
    const { written, erasedJobs } = outcome;
    if (erasedJobs?.queues.length)
      warn(
        `the erasure at offset ${written.offset} of ${topic.name}-${written.partition} drops unfinished jobs: ${unfinishedText(erasedJobs.queues)}`,
      );
    await eraseSnapshot(topic, change.key, call);
    return {
      version: written.offset,
      ...written,
      ...(erasedJobs && { unfinishedJobs: erasedJobs.queues }),
    };
  } catch (cause) {
    if (!VarveError.is(cause) || (outcome === undefined && cause.code !== 'OUTCOME_UNKNOWN'))
      throw cause;
    // A repeat would meet the same refusal, and its message says that a snapshot may remain.
    if (cause.code === 'TOPIC_AUTHORIZATION_FAILED') throw cause;
    // The marker has changed the version, so a repeat that expects the old one would not reach
    // the snapshot.
    const message = `key ${shownKey(change.key)} of ${topic.name} may be erased only in part; call \`erase\` again, without \`expected\``;
    throw new VarveError('OUTCOME_UNKNOWN', message, { cause, retriable: cause.retriable });
  }
}
