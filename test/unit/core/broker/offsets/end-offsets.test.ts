import { expect, test } from 'vitest';
import { RpcCode, RpcError } from '../../../../../src/base/rpc/transport.ts';
import {
  clusterEndOffsets,
  listEndOffsets,
} from '../../../../../src/core/broker/offsets/end-offsets.ts';
import { PeerChannels } from '../../../../../src/core/broker/peers/peer-channels.ts';

/** Asks for all partitions of a topic that node 2 leads. */
function ask(count, unary) {
  const partitions = Array.from({ length: count }, (_, partition) => ({
    topic: 't'.repeat(249),
    partition,
  }));
  const image = {
    topicIds: new Map([[partitions[0].topic, 'id']]),
    topics: new Map([
      ['id', { name: partitions[0].topic, partitions: partitions.map(() => ({ leader: 2 })) }],
    ]),
  };
  return clusterEndOffsets(
    { nodeId: 1, image },
    new PeerChannels(() => ({ unary, close() {} })),
    partitions,
  );
}

test('more partitions than fit into a request are asked for in parts', async () => {
  const ends = await ask(10_001, async (_, bytes) => {
    const { partitions } = listEndOffsets.request.decode(bytes);
    return listEndOffsets.response.encode({
      offsets: partitions.map((each) => each.partition),
      startOffsets: partitions.map(() => 0),
      recordCounts: partitions.map(() => -1),
    });
  });
  expect([...ends.values()]).toEqual(
    Array.from({ length: 10_001 }, (_, end) => ({ start: 0, end })),
  );
});

test('a leader that is down is no error', async () => {
  const refusal = new RpcError({ code: RpcCode.UNAVAILABLE, message: 'connection refused' });
  expect((await ask(1, () => Promise.reject(refusal))).size).toBe(0);
});
