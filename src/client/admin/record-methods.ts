import { secondsMistake } from '../../base/codec/schedule-input.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import type { OffsetAnswer } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { OffsetSpec, RecordMethods } from '../api/admin-records.ts';
import { MarkerWait } from '../consumer/marker-wait.ts';
import { argumentError, VarveError } from '../errors.ts';
import { topicName, wholeNumber } from '../options.ts';
import { type AdminCalls, moving, outcome } from './admin-calls.ts';

export function recordMethods(calls: AdminCalls): RecordMethods {
  return {
    async listOffsets(partitions, options = {}) {
      calls.check('listOffsets', options, 'isolation', 'confirmed');
      const asked = partitions.map(({ topic, partition, at, countFrom }) => ({
        topic: topicName(topic),
        partition,
        topicId: '',
        ...offsetSpec(at),
        ...(countFrom !== undefined && {
          countFrom: wholeNumber('`countFrom`', countFrom, { min: 0 }),
        }),
      }));
      const readCommitted = options.isolation === 'read_committed';
      const { timeoutMs = calls.timeoutMs, signal, confirmed } = options;
      const markers = new MarkerWait();
      const responses = await calls.leaders.callSome(asked, {
        method: adminMethods.listOffsets,
        requestOf: (some) => ({ partitions: some, readCommitted, confirmed }),
        isFinal: (response: OffsetAnswer, waited) =>
          response.error === undefined
            ? markers.isOver(response, waited)
            : !moving.has(response.error.name),
        timeoutMs,
        signal,
        asksAround: confirmed === true,
      });
      const [first] = responses;
      if (VarveError.is(first) && responses.every((response) => VarveError.is(response)))
        throw first;
      return responses.map((response, at) => {
        const { topic, partition } = asked[at]!;
        if (!VarveError.is(response)) {
          const { highWatermark: _, ...found } = response;
          const offset = 'latest' in asked[at]! ? markers.offsetOf(response) : response.offset;
          return outcome({ ...found, offset }, `${topic}-${partition}`);
        }
        const error = new VarveError(response.code, `${topic}-${partition}: ${response.message}`, {
          cause: response,
          retriable: true,
        });
        return {
          topic,
          partition,
          offset: -1,
          timestampMs: -1,
          leaderEpoch: -1,
          tombstonesFrom: 0,
          compactedTo: 0,
          error,
        };
      });
    },

    async deleteRecords(partitions, options = {}) {
      calls.check('deleteRecords', options);
      // Protobuf would encode a missing offset as 0, and nothing would be deleted.
      for (const { beforeOffset } of partitions)
        if (beforeOffset === undefined) wholeNumber('`beforeOffset`', beforeOffset, { min: -1 });
      const responses = await calls.callLeaders(adminMethods.deleteRecords, partitions, options);
      return responses.map((one) => outcome(one, `${one.topic}-${one.partition}`));
    },
  };
}

function offsetSpec(
  at: OffsetSpec,
): { earliest: true } | { latest: true } | { timestampMs: number } {
  if (at === 'earliest') return { earliest: true };
  if (at === 'latest') return { latest: true };
  const mistake = secondsMistake('`timestampMs`', at?.timestampMs);
  if (mistake !== undefined) throw argumentError(mistake);
  if (Number.isSafeInteger(at?.timestampMs)) return { timestampMs: at.timestampMs };
  throw argumentError(`\`at\` is 'earliest', 'latest' or {timestampMs}, not ${JSON.stringify(at)}`);
}
