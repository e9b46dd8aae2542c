import { describe, expect, test } from 'vitest';
import { adminMethods } from '../../../../../src/base/rpc/api/services.ts';
import { bytes } from '../transport-world.ts';

const { createTopics, listOffsets } = adminMethods;

describe('the codecs', () => {
  test('round trip a request with maps', () => {
    const request = {
      topics: [
        {
          name: 'orders',
          partitionCount: 3,
          replicationFactor: 0,
          configs: { 'retention.ms': '-1', 'cleanup.policy': 'compact' },
        },
        { name: 'empty', partitionCount: 0, replicationFactor: 0, configs: {} },
      ],
      validateOnly: true,
      force: false,
    };
    const encoded = createTopics.request.encode(request);
    expect(encoded.constructor).toBe(Uint8Array);
    expect(createTopics.request.decode(encoded)).toEqual(request);
  });

  test('fill in what was not sent', () => {
    expect(createTopics.request.decode(bytes())).toEqual({
      topics: [],
      validateOnly: false,
      force: false,
    });
  });

  test('leave an error that is not there undefined', () => {
    const topic = { name: 't', topicId: 'id', partitionCount: 1, replicationFactor: 1 };
    const error = { code: 36, name: 'TOPIC_ALREADY_EXISTS', retriable: false, message: 'no' };
    const response = { topics: [topic, { ...topic, error }] };
    const decoded = createTopics.response.decode(createTopics.response.encode(response));
    expect(decoded).toEqual(response);
    expect(decoded.topics[0]!.error).toBeUndefined();
  });

  test('keep which member of a oneof was set, also with its default value', () => {
    const partitions = [
      { topic: 'a', partition: 0, earliest: true, topicId: '' },
      { topic: 'b', partition: 1, timestampMs: 0, topicId: 'id' },
      { topic: 'c', partition: 2, topicId: '' },
    ];
    const request = { partitions, readCommitted: false };
    const decoded = listOffsets.request.decode(listOffsets.request.encode(request));
    expect(decoded).toEqual(request);
    expect(decoded.partitions[1]!.timestampMs).toBe(0);
    expect(decoded.partitions[1]!.latest).toBeUndefined();
  });
});
