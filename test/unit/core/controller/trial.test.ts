import { expect, test } from 'vitest';
import { tryRecords } from '../../../../src/core/controller/trial.ts';
import { topicByName } from '../../../../src/core/metadata/image.ts';
import { ClusterMetadata } from '../../../support/cluster-metadata.ts';

function withTopic() {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'a');
  cluster.topic('t', [1]);
  const { topicId } = topicByName(cluster.image, 't');
  const config = (key, value) => ({ type: 'topic-config', topicId, key, value });
  const tried = (...records) => {
    const result = tryRecords(cluster.image, records, cluster.image.position);
    return 'error' in result ? `${result.error.name}: ${result.detail}` : 'ok';
  };
  return { cluster, config, tried };
}

test('a setting that brokers could not read is refused, of a topic and of the cluster', () => {
  const { config, tried } = withTopic();
  expect(tried(config('retention.ms', '5'))).toBe('ok');
  expect(tried(config('retention.ms', 'soon'))).toMatch(/^INVALID_CONFIG: .*retention.ms: "soon"/);
  const ofAll = { type: 'broker-config', nodeId: null, key: 'log.roll.ms', value: '1e3' };
  expect(tried(ofAll)).toMatch(/^INVALID_CONFIG: .*the cluster's default for segment.ms/);
});

test('a topic that is broken already can be changed and mended', () => {
  const { cluster, config, tried } = withTopic();
  cluster.write([config('retention.ms', 'soon'), config('segment.ms', 'often')]);
  expect(tried(config('retention.bytes', '5'))).toBe('ok');
  expect(tried(config('retention.ms', null))).toBe('ok');
  expect(tried(config('retention.bytes', 'much'))).toMatch(/^INVALID_CONFIG/);
});

test('records that cannot be replayed are refused', () => {
  const { config, tried } = withTopic();
  const ofNoTopic = { ...config('retention.ms', '5'), topicId: 'A'.repeat(22) };
  expect(tried(ofNoTopic)).toMatch(/^UNKNOWN_SERVER_ERROR: .*nothing was changed/);
});
