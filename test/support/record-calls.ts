// Loaded before: a server loads it itself, which takes time that no scheduler knows of.
import '../../src/api/gateway/gateway.ts';
import { type RecordMethods, recordMethods } from '../../src/base/rpc/api/record-service.ts';
import { call } from '../../src/base/rpc/method.ts';
import type { Channel } from '../../src/base/rpc/transport.ts';

const NO_FIELDS = { headers: [], timestampMs: 0, delayMs: 0, atMs: 0, scheduleId: '' };

/** Calls `RecordService` as a generated stub does: a field that is left out has its default. */
export function callRecords(
  channel: Channel,
  name: keyof RecordMethods,
  fields,
  signal?: AbortSignal,
) {
  const method = recordMethods[name];
  const records = fields.records?.map((record) => ({ ...NO_FIELDS, ...record }));
  const request = { ...method.request.decode(new Uint8Array()), ...fields, records: records ?? [] };
  return call(channel, method, request, { timeoutMs: 60_000, signal });
}
