import type { ByteReader } from '../../base/codec/reader.ts';
import type { ByteWriter } from '../../base/codec/writer.ts';
import type { QueueFilter } from '../../base/model/queue-filter.ts';
import {
  count,
  type Layout,
  list,
  long,
  mapped,
  optional,
  struct,
  text,
  topicId,
} from './layout.ts';
import type {
  FormerFilter,
  KeyLimits,
  QueueControls,
  QueueHolds,
  QueueRecord,
  SettledDeadLetters,
} from './metadata-records.ts';
import { controlsOf } from './queues.ts';
import { readFlag } from './record-fields.ts';

const hasKeyControls = ({ controls }: QueueRecord): boolean =>
  Boolean(controls?.burst || controls?.perKey || controls?.hadPerKey);

export function queueVersion(queue: QueueRecord): number {
  const { holds, controls, altered, settled, filterHistory, copies } = queue;
  if (queue.formerFilters) return 6;
  if (hasKeyControls(queue)) return 5;
  if (filterHistory || copies) return 4;
  if (controls || altered || settled) return 3;
  return holds ? 2 : 1;
}

/** Like the `flag` of other records, but a bad byte gives the error of `readFlag`. */
const flag: Layout<boolean> = {
  minBytes: 1,
  write: (out, isSet) => out.int8(Number(isSet)),
  read: readFlag,
};
const texts = list(text);
const filter = struct<QueueFilter>({
  keys: texts,
  headers: list(struct({ name: text, values: texts })),
});

type LaterField = 'holds' | 'controls' | 'altered' | 'settled' | keyof History | 'formerFilters';
type History = Pick<QueueRecord, 'filterHistory' | 'copies'>;
type KeyControls = Pick<QueueControls, 'burst' | 'hadPerKey' | 'perKey'>;

const firstFields = struct<Omit<QueueRecord, 'type' | LaterField>>({
  name: text,
  queueId: long,
  topics: texts,
  attempts: count,
  firstBackoffMs: long,
  maxBackoffMs: long,
  lockMs: long,
  deadLetters: text,
  holdRetention: flag,
  ordersKeys: flag,
  hasFixedTopics: flag,
  filter,
  starts: list(struct({ topicId, partition: count, offset: long, epoch: long })),
});

/** A queue may lack each of these. */
const parts = {
  holds: struct<QueueHolds>({ byAdmin: texts, ended: texts, deletedReaders: texts }),
  controls: struct<Omit<QueueControls, keyof KeyControls>>({
    isPaused: flag,
    rateJobs: count,
    ratePerMs: count,
    concurrency: count,
    priorities: list(struct({ topic: text, priority: count })),
  }),
  altered: texts,
  settled: struct<SettledDeadLetters>({
    checkpoint: struct({ topicId, leaderEpoch: count, offset: long }),
    ranges: list(struct({ topicId, partition: count, leaderEpoch: count, from: long, to: long })),
  }),
};

const history = mapped(
  struct<Required<History>>({ filterHistory: list(long), copies: texts }),
  ({ filterHistory, copies }): History => ({
    ...(filterHistory.length > 0 && { filterHistory }),
    ...(copies.length > 0 && { copies }),
  }),
  ({ filterHistory = [], copies = [] }) => ({ filterHistory, copies }),
);

const keyLimits = struct<KeyLimits>({
  rateJobs: count,
  ratePerMs: count,
  burst: count,
  concurrency: count,
});

const keyControls = mapped(
  struct<{ burst: number; hadPerKey: boolean; perKey: KeyLimits | undefined }>({
    burst: count,
    hadPerKey: flag,
    perKey: optional(keyLimits, undefined, flag),
  }),
  ({ burst, hadPerKey, perKey }): KeyControls => ({
    ...(burst > 1 && { burst }),
    ...(hadPerKey && { hadPerKey }),
    ...(perKey && { perKey }),
  }),
  ({ burst = 1, hadPerKey, perKey }) => ({ burst, hadPerKey: hadPerKey !== undefined, perKey }),
);

const formerFilters = list(
  struct<FormerFilter>({
    filter,
    ends: optional(list(struct({ topic: text, partition: count, offset: long })), undefined, flag),
  }),
);

/**
 * `firstFields`, and then:
 *
 *     version 2: the holds
 *     version 3: instead a flag for each of the four `parts`, and then those that it has
 *     version 4: `history`
 *     version 5: `keyControls`
 *     version 6: a flag before `keyControls`, which it has only if that is set | `formerFilters`
 */
export function writeQueue(out: ByteWriter, queue: QueueRecord, version: number): void {
  const { holds, controls, altered, settled } = queue;
  firstFields.write(out, queue, version);
  if (version > 2)
    for (const part of [holds, controls, altered, settled])
      flag.write(out, part !== undefined, version);
  if (holds) parts.holds.write(out, holds, version);
  if (controls) parts.controls.write(out, controls, version);
  if (altered) parts.altered.write(out, altered, version);
  if (settled) parts.settled.write(out, settled, version);
  if (version > 3) history.write(out, queue, version);
  if (version > 5) flag.write(out, hasKeyControls(queue), version);
  if (hasKeyControls(queue)) keyControls.write(out, controls!, version);
  if (queue.formerFilters) formerFilters.write(out, queue.formerFilters, version);
}

export function readQueue(reader: ByteReader, version: number): QueueRecord {
  const queue: QueueRecord = {
    type: 'queue',
    ...firstFields.read(reader, version),
    ...(version === 2 && { holds: parts.holds.read(reader, version) }),
    ...(version > 2 && readParts(reader, version)),
    ...(version > 3 && history.read(reader, version)),
  };
  if (version < 5) return queue;
  return {
    ...queue,
    ...((version === 5 || readFlag(reader)) && {
      controls: { ...controlsOf(queue), ...keyControls.read(reader, version) },
    }),
    ...(version > 5 && { formerFilters: formerFilters.read(reader, version) }),
  };
}

function readParts(reader: ByteReader, version: number): Partial<QueueRecord> {
  const [holds, controls, altered, settled] = Array.from({ length: 4 }, () => readFlag(reader));
  return {
    ...(holds && { holds: parts.holds.read(reader, version) }),
    ...(controls && { controls: parts.controls.read(reader, version) }),
    ...(altered && { altered: parts.altered.read(reader, version) }),
    ...(settled && { settled: parts.settled.read(reader, version) }),
  };
}
