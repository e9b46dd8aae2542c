import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { NEWEST_LEVEL } from '../../../../../src/base/model/features.ts';
import { ChangePlan } from '../../../../../src/core/controller/change-plan.ts';
import {
  type FeatureUpdate,
  updateFeatures,
  upgradeCluster,
} from '../../../../../src/core/controller/settings/feature-levels.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';
import { told } from '../started-controller.ts';

const NAME = 'metadata.version';

function update(cluster: ClusterMetadata, ...updates: FeatureUpdate[]): string[] {
  return cluster.decide((image, position) => {
    const plan = new ChangePlan(image, position);
    const response = told(updateFeatures(plan, updates));
    return { records: plan.records, response };
  });
}

test('a broker that does not know a level that counts is not let in', () => {
  const cluster = ClusterMetadata.formed();
  const { image } = cluster;
  expect(() => cluster.register(1, 'i', { features: [{ name: NAME, min: 1, max: 1 }] })).toThrow(
    expect.objectContaining({
      error: Errors.UNSUPPORTED_VERSION,
      message: `broker 1 supports levels 1 to 1 of ${NAME}, the cluster uses level ${NEWEST_LEVEL}; start it with a version of varve that knows that`,
    }),
  );
  expect(() => cluster.register(1, 'i', { features: [] })).toThrow(
    `broker 1 does not know feature ${NAME}, the cluster uses level ${NEWEST_LEVEL}`,
  );
  const newer = [{ name: NAME, min: NEWEST_LEVEL + 1, max: NEWEST_LEVEL + 2 }];
  expect(() => cluster.register(1, 'i', { features: newer })).toThrow(
    `supports levels ${NEWEST_LEVEL + 1} to ${NEWEST_LEVEL + 2}`,
  );
  expect(cluster.image).toBe(image);
});

test('levels rise to what is known here, and never fall', () => {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'i');
  const { image } = cluster;
  expect(update(cluster, { name: NAME, level: NEWEST_LEVEL })).toEqual([`${NAME} ok`]);
  const wrong = `${NAME} INVALID_UPDATE_VERSION: ${NAME}`;
  for (const level of [0, -1, 1, 2.5, NEWEST_LEVEL + 1]) {
    expect(update(cluster, { name: NAME, level })).toEqual([
      `${wrong} cannot be at level ${level}, give from 2 to ${NEWEST_LEVEL}`,
    ]);
  }
  expect(update(cluster, { name: 'group.version', level: 1 })).toEqual([
    `group.version INVALID_UPDATE_VERSION: there is no feature "group.version"; there is ${NAME}`,
  ]);
  expect(update(cluster, { name: NAME, level: 2 })).toEqual([
    `${wrong} is at level ${NEWEST_LEVEL} and cannot go back to 2`,
  ]);
  const twice = { name: NAME, level: NEWEST_LEVEL };
  expect(update(cluster, twice, twice)[1]).toContain('stands twice in the request');
  expect(cluster.image).toBe(image);
});

test('an upgrade goes to the newest level, and waits for brokers that do not know it', () => {
  const cluster = new ClusterMetadata();
  cluster.write([
    { type: 'cluster', format: 1, clusterId: 'c', directoryId: 'd' },
    { type: 'feature-level', name: NAME, level: 2 },
  ]);
  cluster.register(1, 'i');
  cluster.register(2, 'i', { features: [{ name: NAME, min: 1, max: 2 }] });
  const upgrade = (level) =>
    cluster.decide((image, position) => {
      const plan = new ChangePlan(image, position);
      const response = upgradeCluster(plan, level);
      return { records: plan.records, response };
    });
  expect(upgrade).toThrow(
    `broker 2 supports levels 1 to 2 of ${NAME}, so the cluster cannot go to level ${NEWEST_LEVEL}; update it, or unregister it`,
  );
  cluster.register(2, 'newer');
  expect(upgrade(4)).toEqual({ previousVersion: 2, metadataVersion: 4 });
  expect(upgrade()).toEqual({ previousVersion: 4, metadataVersion: NEWEST_LEVEL });
  expect(upgrade()).toEqual({ previousVersion: NEWEST_LEVEL, metadataVersion: NEWEST_LEVEL });
});

test('a level is raised when every broker that is registered knows it', () => {
  const cluster = new ClusterMetadata();
  cluster.write([{ type: 'cluster', format: 1, clusterId: 'c', directoryId: 'd' }]);
  cluster.register(1, 'i');
  cluster.register(2, 'i', { features: [] });
  expect(update(cluster, { name: NAME, level: 2 })).toEqual([
    `${NAME} INVALID_UPDATE_VERSION: broker 2 does not know feature ${NAME}, so the cluster cannot go to level 2; update it, or unregister it`,
  ]);
  expect(cluster.image.features.size).toBe(0);
  cluster.register(2, 'newer');
  expect(update(cluster, { name: NAME, level: 2 })).toEqual([`${NAME} ok`]);
  expect([...cluster.image.features]).toEqual([[NAME, 2]]);
});
