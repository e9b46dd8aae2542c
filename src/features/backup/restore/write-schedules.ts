import {
  MAX_REPEATING_ENTRIES,
  repeats,
  scheduleEntryBytes,
  scheduleMethod,
} from '../../../base/rpc/api/schedule-service.ts';
import type { ScheduleEntry } from '../../../base/rpc/generated/varve/v1/schedule.ts';
import { errorOfMessage } from '../../../client/errors.ts';
import type { BackupDeps } from '../create.ts';
import type { Target } from './fill-partition.ts';

/**
 * With one more entry of the largest size, a request stays within the limits of `schedule.proto`.
 */
const REQUEST_BYTES = 512 * 1024;
const REQUEST_ITEMS = 2_000;
/** The original would have kept postponing such a record. */
const NOT_TAKEN = ['MESSAGE_TOO_LARGE', 'INVALID_RECORD'];

export interface StateDeps extends BackupDeps {
  /** Learns of each scheduled record that the cluster refuses. */
  readonly onLeftOut?: (text: string) => void;
}

/** Nothing is delivered to the topic yet, so a second run replaces the same ids. */
export async function writeSchedules(
  deps: StateDeps,
  target: Target,
  entries: readonly ScheduleEntry[],
  restoreEpoch: number,
): Promise<void> {
  for (const some of inRequests(entries)) await send(deps, target, some, restoreEpoch);
}

function* inRequests(entries: readonly ScheduleEntry[]): Iterable<ScheduleEntry[]> {
  let [some, bytes, items, repeating] = [[] as ScheduleEntry[], 0, 0, 0];
  for (const entry of entries) {
    some.push(entry);
    bytes += scheduleEntryBytes(entry);
    items += 1 + entry.headers.length;
    if (repeats(entry)) repeating++;
    if (bytes < REQUEST_BYTES && items < REQUEST_ITEMS && repeating < MAX_REPEATING_ENTRIES)
      continue;
    yield some;
    [some, bytes, items, repeating] = [[], 0, 0, 0];
  }
  if (some.length > 0) yield some;
}

async function send(
  { cluster, onLeftOut }: StateDeps,
  { name: topic, topicId }: Target,
  all: readonly ScheduleEntry[],
  restoreEpoch: number,
): Promise<void> {
  const request = { topic, topicId: Buffer.from(topicId, 'base64url'), serial: 0, restoreEpoch };
  for (let entries = all; entries.length > 0;) {
    const sent = entries;
    const refusals = await cluster.retry(async () => {
      const response = await cluster.callAny(scheduleMethod, { ...request, entries: sent });
      const { error } =
        response.refusals.find((each) => !NOT_TAKEN.includes(each.error!.name)) ?? response;
      if (error !== undefined) throw errorOfMessage(error, `a scheduled record of ${topic}`);
      return response.refusals;
    });
    for (const { index, error } of refusals)
      onLeftOut?.(`scheduled record ${sent[index]!.id} of ${topic} is left out: ${error!.message}`);
    const refused = new Set(refusals.map(({ index }) => index));
    // A shard stores all entries of a request or none.
    entries = refused.size === 0 ? [] : sent.filter((_, at) => !refused.has(at));
  }
}
