import { counted, spanText } from '../../base/model/quantities.ts';
import type { TierStatus } from '../../client/api/admin-tiers.ts';
import type { Impact } from './impact.ts';

/** What an operator may not expect of `remote.storage.enable=true`. */
export const impactsOfTiering = (
  topic: string,
  { hasUrl }: TierStatus,
  keptMs: number | undefined,
  keptBytes: number | undefined,
): Impact[] =>
  [
    !hasUrl && `no record of ${topic} moves to a bucket until the nodes have remote.storage.url`,
    keptMs !== undefined &&
      `${topic} keeps records for ${spanText(keptMs)}, also in the bucket; retention.ms=-1 keeps them for ever`,
    keptBytes !== undefined &&
      `${topic} inherits log.retention.bytes=${keptBytes}, so a larger partition loses its oldest records, also in the bucket; retention.bytes=-1 keeps them`,
  ].flatMap((text) => (text === false ? [] : { text, deletes: false }));

/** The impacts of setting `remote.storage.enable=false`. */
export function impactsOfUntiering(topic: string, { partitions }: TierStatus): Impact[] {
  const count = partitions.reduce(
    (sum, { logStartOffset, evictedTo }) => sum + evictedTo - logStartOffset,
    0,
  );
  const text = `${topic} will lose what has left the disks: up to ${counted(count, 'record')} for good, also those that groups and queues have not finished`;
  return count === 0 ? [] : [{ text, deletes: true }];
}

export const ADOPTION: Impact = {
  text: 'after the delete delay this cluster removes the objects of its partitions that it does not need, also those with newer records. A cluster that has owned the bucket until now loses them',
  deletes: true,
};
