import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../../src/base/model/features.ts';
import { checkFeatureUpdates } from '../../../../../src/core/broker/configs/update-features.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

const name = 'metadata.version';

/** What becomes of levels that are asked for while the cluster is at `current`. */
function check(current, ...levels) {
  const { image } = ClusterMetadata.formed();
  const features = current === 0 ? image.features.delete(name) : image.features.set(name, current);
  const updates = levels.map((level) => ({ name, level }));
  const found = checkFeatureUpdates({ ...image, features }, updates);
  return found.detail ?? found;
}

test('a higher level needs an upgrade, that of now nothing, and others cannot be had', () => {
  expect(check(2, 5)).toBe('is needed');
  expect(check(5, 5)).toBe('is done');
  expect(check(2, 2)).toBe('is done');
  expect(check(5, 2)).toContain('is at level 5 and cannot go back to 2');
  expect(check(5, NEWEST_LEVEL + 1)).toContain(`cannot be at level ${NEWEST_LEVEL + 1}`);
  expect(check(2, 4)).toBe('is needed');
  expect(check(2, 5, 5)).toContain('stands twice');
});
