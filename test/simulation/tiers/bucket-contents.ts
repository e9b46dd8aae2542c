import type { MetadataImage } from '../../../src/core/metadata/image.ts';
import { isTiered, type TierPointer } from '../../../src/core/metadata/tiers.ts';
import { pageFormat, rootFormat } from '../../../src/features/tiers/format/manifest.ts';
import {
  CLAIMS,
  descriptionFolder,
  partitionFolder,
} from '../../../src/features/tiers/format/object-names.ts';
import type { SimulatedBucket } from '../env/simulated-bucket.ts';

/** Each pointer, with the folder of its objects. */
export const pointersIn = ({ tiers }: MetadataImage): [string, TierPointer][] =>
  [...tiers.pointers].flatMap(([topicId, ofTopic]) =>
    [...ofTopic].map(([partition, pointer]) => [partitionFolder({ topicId, partition }), pointer]),
  );

/** The objects that the pointers name. It cannot look below a root or a page that is missing. */
export function namedObjects({ objects }: SimulatedBucket, image: MetadataImage): string[] {
  return pointersIn(image).flatMap(([folder, { root }]) => {
    const under = (name: string): string[] => {
      const bytes = objects.get(folder + name)?.bytes;
      if (bytes === undefined || name.endsWith('.chunk')) return [folder + name];
      const entries =
        name === root ? rootFormat.decode(name, bytes).pages : pageFormat.decode(name, bytes);
      return [folder + name, ...entries.flatMap((entry) => under(entry.name))];
    };
    return root === '' ? [] : under(root);
  });
}

export function garbageIn(bucket: SimulatedBucket, image: MetadataImage): string[] {
  const named = new Set(namedObjects(bucket, image));
  // A late write may leave an older description, until the next one is written.
  for (const { topicId } of [...image.topics.values()].filter(isTiered))
    for (const name of bucket.names(descriptionFolder(topicId))) named.add(name);
  return bucket.names().filter((name) => !name.startsWith(CLAIMS) && !named.has(name));
}

export const textsIn = ({ objects }: SimulatedBucket): [name: string, text: string][] =>
  [...objects].map(([name, { bytes }]) => [name, Buffer.from(bytes).toString('latin1')]);
