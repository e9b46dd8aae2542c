import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import { CorruptError } from '../../../../src/base/codec/reader.ts';
import { ApiError } from '../../../../src/base/model/errors.ts';
import { HandlerTable } from '../../../../src/base/rpc/method.ts';
import { emptyImage } from '../../../../src/core/metadata/image.ts';
import {
  controllerMethods,
  serveController,
} from '../../../../src/server/wiring/controller-service.ts';
import { SimulatedRandom } from '../../../simulation/env/simulated-random.ts';

test('ten thousand partitions placed by hand are let in', () => {
  const { encode, decode } = controllerMethods.createTopics.request;
  const replicaAssignments = Array.from({ length: 10_000 }, (_, partition) => ({
    partition,
    replicas: [partition % 7, 100 + (partition % 7), 1000],
  }));
  const topic = { name: 't', partitionCount: -1, replicationFactor: -1, configs: {} };
  const topics = [{ ...topic, replicaAssignments }];
  expect(decode(encode([topics]))).toEqual([topics, false]);
});

test('what would take far more memory than its bytes is refused before it is decoded', () => {
  const { decode } = controllerMethods.createTopics.request;
  // Empty topics, two bytes each; numbers, one byte each; too many bytes.
  const topics = new Uint8Array(400_000).map((_, i) => (i % 2 === 0 ? 0x0a : 0));
  const numbers = protobuf.Writer.create().uint32(0x12).bytes(new Uint8Array(3_500_000)).finish();
  const assignment = protobuf.Writer.create().uint32(0x32).bytes(numbers).finish();
  const packed = protobuf.Writer.create().uint32(0x0a).bytes(assignment).finish();
  const large = new Uint8Array(5 * 1024 * 1024);
  for (const bytes of [topics, packed, large]) expect(() => decode(bytes)).toThrow(CorruptError);
});

/** Takes everything, and answers nothing that matters. */
const anything = new Proxy({} as never, { get: () => async () => [] });

test('every method is served', () => {
  const table = new HandlerTable();
  serveController(table, anything);
  const paths = Object.values(controllerMethods).map(({ path }) => path);
  expect([...table.unary.keys()].sort()).toEqual(paths.sort());
});

test('bytes that are no request are refused by name, and nothing else comes of them', async () => {
  const table = new HandlerTable();
  const asked: string[] = [];
  const known: Record<string, unknown> = { image: emptyImage };
  const api = new Proxy({} as never, {
    get: (_, name: string) =>
      known[name] ??
      (async () => {
        asked.push(name);
        throw new ApiError({ code: 1, name: 'ASKED' } as never, 'asked');
      }),
  });
  serveController(table, { controller: api, quorum: api });
  const random = new SimulatedRandom(7);
  const signal = new AbortController().signal;
  const names = new Set<string>();
  for (const handle of table.unary.values()) {
    for (let i = 0; i < 300; i++) {
      const bytes = random.bytes(random.below(60));
      const outcome = await handle(bytes, { peer: 'x', signal }).catch((error: unknown) => error);
      if (!(outcome instanceof ApiError)) throw outcome;
      names.add(outcome.error.name);
    }
  }
  expect(names).toEqual(new Set(['INVALID_REQUEST', 'ASKED']));
  expect(asked.length).toBeGreaterThan(0);
});
