import type { PolicyOf, WritePolicy } from '../../../core/broker/produce/write-policy.ts';
import { hasVersions } from '../../../core/log/topic-config.ts';
import type { MetadataImage } from '../../../core/metadata/image.ts';
import { queueOfRedriveTopic } from '../../../core/metadata/queues.ts';
import type { RedriveFence } from './erasures/redrive-fence.ts';
import { type EraseGuard, keyedWrites } from './keyed-writes.ts';
import type { Writer } from './principals.ts';

export interface WritePoliciesDeps {
  readonly replicas: { readonly image: MetadataImage };
  readonly redriveFence: RedriveFence;
  partitionCount(topic: string): number;
}

/** Chooses the `WritePolicy` by the kind of a topic, for a writer with this guard. */
export type WritePolicies = (guard: EraseGuard, writer: Writer) => PolicyOf;

export function writePoliciesOf(deps: WritePoliciesDeps): WritePolicies {
  const redriven: WritePolicy = (_, records) => ({
    refusal: deps.redriveFence.refusal(deps.replicas.image, records, 'client'),
  });
  return (guard, writer) =>
    ({ log: { config }, topicPartition: { topic } }) => {
      if (hasVersions(config)) return keyedWrites(deps.partitionCount(topic), guard, writer);
      const isRedrive = config.hasDeadLetters && queueOfRedriveTopic(topic) !== undefined;
      return isRedrive ? redriven : undefined;
    };
}
