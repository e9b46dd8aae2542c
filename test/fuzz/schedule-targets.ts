import { CorruptError } from '../../src/base/codec/reader.ts';
import { ByteWriter } from '../../src/base/codec/writer.ts';
import type { TopicId } from '../../src/base/model/ids.ts';
import { scheduleMethod } from '../../src/base/rpc/api/schedule-service.ts';
import {
  admit,
  checkRequest,
  type TargetTopic,
} from '../../src/features/schedules/rules/admission.ts';
import { Repeats } from '../../src/features/schedules/rules/repeats.ts';
import { planRound } from '../../src/features/schedules/rules/round.ts';
import {
  bytesOf,
  decodeOutbox,
  encodeOutbox,
  outboxKey,
  targetOf,
  writeEntry,
} from '../../src/features/schedules/rules/stored-records.ts';
import { tickBody } from '../../src/features/schedules/rules/ticks.ts';
import { Window } from '../../src/features/schedules/rules/window.ts';
import { messageTarget } from './message-targets.ts';
import type { Target } from './target.ts';

const NOW_MS = 1_780_000_000_000;
const topicId = Buffer.alloc(16, 7).toString('base64url') as TopicId;
const config = { maxMessageBytes: 1_000, segmentBytes: 1_000_000, cleanupPolicy: ['delete'] };
const topic = { name: 'orders', topicId, partitionCount: 3, config } as unknown as TargetTopic;
const target = targetOf(topicId, 1);
const body = {
  key: bytesOf('k'),
  value: bytesOf('value'),
  headers: [{ key: 'h', value: undefined }],
};
const entry = { id: 'a', cancel: false, atMs: 0, delayMs: 5, ...body };
const repeating = {
  ...entry,
  delayMs: -1,
  repeat: { cron: '0 2 * * *', timeZone: 'UTC', everyMs: 0 },
};
const request = { topic: 'orders', topicId: new Uint8Array(0), producerId: 9, serial: 2 };

/** Takes records in as a scan and a refill do, and plans their delivery. */
function deliver(records: readonly { key: Uint8Array; value: Uint8Array | null }[]): void {
  const limits = { budgetBytes: () => 4_096, isHeld: () => false, nowMs: () => NOW_MS };
  const window = new Window(limits, [1, 2]);
  window.ranges.addBatch(0, records.length, 1);
  for (const [offset, { key, value }] of records.entries()) window.apply(key, value, offset);
  const reads = window.refill(1);
  while (!reads.next(records.length).done)
    for (const [offset, { key, value }] of records.entries()) window.offer(key, value, offset);
  planRound(window, {
    nowMs: 2 * NOW_MS,
    producerIds: { fixed: 1, byKey: 2 },
    serial: 0,
    arrived: new Set(),
    isBusy: () => false,
    isDown: () => false,
    topicOf: () => topic,
  });
}

export const scheduleTargets: readonly Target[] = [
  messageTarget('ScheduleRequest', 4, {
    codec: scheduleMethod.request,
    messages: [
      { ...request, entries: [entry, { ...entry, id: 'b', partition: 2, atMs: NOW_MS + 9 }] },
      {
        ...request,
        entries: [repeating, { ...repeating, repeat: { cron: '', timeZone: '', everyMs: 5_000 } }],
      },
      { ...request, topicId: new Uint8Array(16).fill(7), entries: [{ ...entry, cancel: true }] },
    ],
    use(decoded) {
      checkRequest(decoded);
      const now = { earliestMs: NOW_MS, latestMs: NOW_MS };
      const records = admit(decoded, {
        topic,
        now,
        freeCapacity: 1e9,
        full: null,
        spread: 5,
        repeats: new Repeats(),
      });
      if (Array.isArray(records)) deliver(records);
    },
  }),
  {
    name: 'a value of __scheduled',
    weight: 2,
    corpus: [
      writeEntry(new ByteWriter(), NOW_MS, target, body),
      writeEntry(new ByteWriter(), NOW_MS, target, tickBody(entry, NOW_MS, ''), '0 UTC 0 2 * * *'),
      writeEntry(new ByteWriter(), NOW_MS, targetOf(topicId, 1, true), body),
      ...[0, 3].map((partitionCount) =>
        encodeOutbox({ dueMs: NOW_MS, producerId: 3, serial: 4, partitionCount }, [
          '\x01\x02v\x00',
        ]),
      ),
    ],
    run(value) {
      deliver(
        [bytesOf('orders/a'), outboxKey(targetOf(topicId, 0))].map((key) => ({ key, value })),
      );
      decodeOutbox(value);
    },
    refuses: (error) => error instanceof CorruptError,
  },
];
