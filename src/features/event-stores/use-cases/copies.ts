import { errorOf } from '../../../base/model/refusal.ts';
import type { CopyService } from '../../../base/rpc/generated/varve/v1/copy.ts';
import { onTopic } from '../../../core/broker/use-cases/rights.ts';
import type { FeatureUseCases } from '../../feature-services.ts';
import { erasureOfBatches } from '../broker/erasure.ts';
import { fillStore, findStoreEnd, readStore } from '../broker/store-copies.ts';
import { Erasing } from './erasing.ts';

/** The use cases that copy an event store. `copy.proto` documents them. */
export type CopyUseCases = CopyService;

export const copyUseCases: FeatureUseCases<CopyUseCases> = {
  findStoreEnd: {
    needs: ({ place }) => [onTopic('Read', place?.topic ?? '')],
    run: (context, { place }) => findStoreEnd(context, place, context.caller.signal),
  },
  readStore: { needs: ({ place }) => [onTopic('Read', place?.topic ?? '')], run: readStore },
  fillStore: {
    // Needs AlterConfigs, as it bypasses the settings that keep writers out and that give records
    // the broker's time.
    needs: ({ place }) =>
      (['Write', 'Read', 'AlterConfigs'] as const).map((to) => onTopic(to, place?.topic ?? '')),
    async run(context, request) {
      const write = () => fillStore(context, request);
      const erasure = erasureOfBatches(request.batches);
      if (erasure === undefined || request.place === undefined) return await write();
      if ('error' in erasure) throw errorOf(erasure);
      return await new Erasing(context).run(request.place, erasure, write);
    },
  },
};
