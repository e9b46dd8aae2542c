import type { TopicId } from '../../../base/model/ids.ts';
import { errorOf } from '../../../base/model/refusal.ts';
import type { BackupService } from '../../../base/rpc/generated/varve/v1/backup.ts';
import { type Need, onCluster } from '../../../core/broker/use-cases/rights.ts';
import { listedBrokers } from '../../../core/metadata/image.ts';
import { retentionDefaults } from '../../../core/replication/dynamic-settings.ts';
import { erasureOfBatches } from '../../event-stores/broker/erasure.ts';
import { Erasing } from '../../event-stores/use-cases/erasing.ts';
import type { FeatureUseCases } from '../../feature-services.ts';
import { dumpMetadata } from '../broker/dump-metadata.ts';
import { restoreBatches, restoreJobs } from '../broker/fill-partitions.ts';
import { findEnd, readBatches } from '../broker/read-partitions.ts';
import { checkRestoreEpoch } from '../controller/restore.ts';

/** The use cases of backups and restores. `backup.proto` documents them. */
export interface BackupUseCases extends BackupService {
  /** Precedes each request that has a restore epoch. */
  confirmRestoreEpoch(restoreEpoch: number): Promise<void>;
}

/**
 * As in Kafka, ClusterAction is the right to copy every partition. Whoever has Alter could grant
 * it.
 */
const toBackUp = (): Need[] => [{ ...onCluster('ClusterAction'), or: onCluster('Alter') }];
const toRestore = (): Need[] => [onCluster('Alter')];

export const backupUseCases: FeatureUseCases<BackupUseCases> = {
  dumpMetadata: {
    needs: toBackUp,
    async run({ metadata, controller, caller: { signal }, access, topicDefaults }, { maxLevel }) {
      await metadata.reached(await controller.currentPosition(signal), signal);
      const { image } = metadata;
      return {
        clusterId: image.cluster?.clusterId ?? '',
        brokers: listedBrokers(image).map(({ nodeId, host, port, rack }) => ({
          nodeId,
          host,
          port,
          rack,
        })),
        records: dumpMetadata(image, maxLevel),
        position: image.position,
        accessMode: access.mode,
        destinations: (image.backupDestinations ?? []).map(({ location }) => location),
        topicDefaults: retentionDefaults(image, topicDefaults),
      };
    },
  },
  holdCommits: {
    needs: toBackUp,
    async run({ cuts }, { holdId, partitions }) {
      await cuts.holdCommits(holdId, partitions);
      return {};
    },
  },
  releaseCommits: {
    needs: toBackUp,
    run: async ({ commitHold }, { holdId }) => ({ wasHeld: commitHold.release(holdId) }),
  },
  takeCut: {
    needs: toBackUp,
    async run({ cuts }, request) {
      await cuts.take(request);
      return {};
    },
  },
  findEnds: {
    needs: toBackUp,
    async run({ replicas, cuts }, { partitions, cutId }) {
      const cut = cutId === '' ? undefined : cuts.endsOf(cutId);
      return {
        partitions: await Promise.all(partitions.map((query) => findEnd(replicas, query, cut))),
      };
    },
  },
  readBatches: {
    needs: toBackUp,
    run: ({ replicas, clock }, request) => readBatches(replicas, clock, request),
  },
  noteBackup: {
    needs: toBackUp,
    changes: ({ timeMs }) => [{ timeMs }],
    run: ({ controller, caller }, request) => controller.noteBackup(request, caller),
  },
  confirmRestoreEpoch: {
    needs: toRestore,
    async run({ metadata, controller, caller: { signal } }, restoreEpoch) {
      // This broker may be what has hung.
      await metadata.reached(await controller.currentPosition(signal), signal);
      checkRestoreEpoch(metadata.image, restoreEpoch);
    },
  },
  beginRestore: {
    needs: toRestore,
    changes: ({ name, source }) => [{ topic: name, source }],
    run: ({ controller, caller }, request) => controller.beginRestore(request, caller),
  },
  restoreBatches: {
    needs: toRestore,
    async run(context, request) {
      const { topicId = '', partition = 0 } = request.place ?? {};
      const topic = context.replicas.image.topics.get(topicId as TopicId);
      const write = () => restoreBatches(context, request);
      if (topic?.configs.get('key.index') !== 'events') return await write();
      const erasure = erasureOfBatches(request.batches);
      if (erasure === undefined) return await write();
      if ('error' in erasure) throw errorOf(erasure);
      return await new Erasing(context).run({ topic: topic.name, partition }, erasure, write);
    },
  },
  restoreJobs: {
    needs: toRestore,
    run: (context, request) => restoreJobs(context, request).then(() => ({})),
  },
  restoreMetadata: {
    needs: toRestore,
    changes: ({ records }) => [{ records: records.length }],
    run: ({ controller, caller }, request) => controller.restoreMetadata(request, caller),
  },
  changeStandby: {
    needs: toRestore,
    changes: ({ standby, steps }) => [{ ...standby, steps: steps.length }],
    run: ({ controller, caller }, request) => controller.changeStandby(request, caller),
  },
  finishRestore: {
    needs: toRestore,
    changes: ({ topicIds }) => topicIds.map((topicId) => ({ topicId })),
    run: ({ controller, caller }, request) => controller.finishRestore(request, caller),
  },
};
