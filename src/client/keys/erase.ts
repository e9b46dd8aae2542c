import { delay } from '../../base/env/abortable.ts';
import { currentScopes } from '../../base/env/async-scopes.ts';
import type { Warning } from '../../base/model/client-warnings.ts';
import { UNFINISHED_JOBS } from '../../base/model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../base/model/features.ts';
import { unfinishedText } from '../../base/model/unfinished-jobs.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import type { CallingJob } from '../../base/rpc/generated/varve/v1/key.ts';
import { ERASE_HEADER } from '../../core/records/erase-marker.ts';
import { BRIEFLY, orNothing } from '../admin/briefly.ts';
import type { CallOptions } from '../api/calls.ts';
import type { Erased } from '../api/event-store.ts';
import { VarveError } from '../errors.ts';
import { Delivery } from '../queue/delivery.ts';
import { Append, type AppendOutcome, type Change } from './append.ts';
import { type Key, shownKey } from './key-codec.ts';
import type { KeyedTopic } from './keyed-topic.ts';
import { eraseSnapshot } from './snapshots.ts';

const FIRST_PAUSE_MS = 100;
/** Each attempt reads the dead letters of the queues, and is audited. */
const MAX_PAUSE_MS = 2_000;

type Erasure = Omit<Change, 'values'> & { readonly ifFinished: boolean };

/** The job for an event of this key within whose handler the current code runs. */
export function callingJobOf(topic: string, { bytes }: Key): CallingJob | undefined {
  for (const scope of currentScopes()) {
    if (!(scope instanceof Delivery) || scope.isOver || scope.job.topic !== topic) continue;
    const { key, offset } = scope.job.record;
    if (key && Buffer.compare(key, bytes) === 0) return { queue: scope.queue, offset };
  }
  return undefined;
}

/** A leader of 0.5.0 gives no reason, so while a node has that version, any refusal may be for jobs. */
async function mayHaveJobs(
  { client }: KeyedTopic,
  error: unknown,
  { signal }: CallOptions,
): Promise<boolean> {
  if (!VarveError.is(error) || error.code !== 'POLICY_VIOLATION') return false;
  if (error.reason !== undefined) return error.reason === UNFINISHED_JOBS.reason;
  const asked = client.deps.channels.callAny(
    adminMethods.getCapabilities,
    {},
    { ...BRIEFLY, signal },
  );
  const brokers = (await orNothing(asked))?.metadataVersions?.brokers ?? [];
  return brokers.some(({ maxLevel }) => maxLevel < KEPT_JOBS_LEVEL);
}

/** Holds no key while it waits, as the jobs may have to append to it. */
async function appendMarker(
  topic: KeyedTopic,
  change: Erasure,
  call: CallOptions,
  waitMs: number,
): Promise<AppendOutcome> {
  const { clock, timers } = topic.client.deps.env;
  const marking = { ...call, headers: { [ERASE_HEADER]: '' } };
  const endMs = clock.monotonicMs() + waitMs;
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
    try {
      return await Append.run(topic, [{ ...change, values: [undefined] }], marking);
    } catch (error) {
      const hasTime = clock.monotonicMs() + pauseMs < endMs;
      if (!hasTime || !(await mayHaveJobs(topic, error, call))) throw error;
    }
    await delay(pauseMs, timers, call.signal);
  }
}

/**
 * Appends an erase marker, and clears the snapshot of its key.
 *
 * @param waitMs how long it waits for unfinished jobs
 * @param warn is told of dropped jobs as soon as the marker is stored
 */
export async function eraseKey(
  topic: KeyedTopic,
  change: Erasure,
  call: CallOptions,
  waitMs: number,
  warn: (text: Warning) => void,
): Promise<Erased> {
  let outcome: AppendOutcome | undefined;
  try {
    outcome = await appendMarker(topic, change, call, waitMs);
    const { written, erasedJobs } = outcome;
    if (erasedJobs?.queues.length)
      warn(
        `the erasure at offset ${written.offset} of ${topic.name}-${written.partition} drops unfinished jobs, as \`ifFinished\` is false: ${unfinishedText(erasedJobs.queues)}`,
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
