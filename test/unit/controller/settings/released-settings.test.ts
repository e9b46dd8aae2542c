import { expect, test } from 'vitest';
import { checkOlderNodes } from '../../../../src/controller/settings/released-settings.ts';
import { METADATA_VERSION } from '../../../../src/model/features.ts';
import { ClusterMetadata } from '../../../support/cluster-metadata.ts';

const { image } = ClusterMetadata.formed();
const before = { ...image, features: image.features.set(METADATA_VERSION, 4) };

test.for([
  ['compression.type', 'lz4', 'producer'],
  ['cleanup.policy', '', 'delete'],
  ['message.max.bytes', '0', '1'],
  ['segment.index.bytes', '1023', '1024'],
  ['log.index.size.max.bytes', '268435457', '268435456'],
  ['flush.ms', '5', null],
  ['key.index', 'lookup', null],
])('%s=%s waits for the upgrade', ([key, later, always]) => {
  expect(checkOlderNodes(new Map([[key, later]]), before).detail).toContain(
    'varve cluster upgrade',
  );
  expect(checkOlderNodes(new Map([[key, always]]), before)).toBeNull();
  expect(checkOlderNodes(new Map([[key, later]]), image)).toBeNull();
});
