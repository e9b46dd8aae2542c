import { CorruptError } from '../../../base/codec/reader.ts';
import { modeOf } from '../../../core/access/access-config.ts';
import type { TopicOrigin } from '../../../core/metadata/backups.ts';
import { endsOf, type Growth } from '../../../core/metadata/growths.ts';
import type { MetadataImage, TopicImage } from '../../../core/metadata/image.ts';
import { pointerOf, type TierPointer } from '../../../core/metadata/tiers.ts';
import { type NamedPart, namedPart } from './named-part.ts';
import { numberIn, stampIn } from './object-names.ts';

type Configs = Readonly<Record<string, string>>;

/** A pointer, and the leader epoch of the same moment. No earlier leader has committed since. */
export interface PartitionDescription
  extends Pick<TierPointer, 'revision' | 'root' | 'startOffset' | 'endOffset'> {
  readonly leaderEpoch: number;
}

/** What a restore needs to know about a topic once the cluster's metadata are lost. */
export interface TopicDescription {
  readonly name: string;
  readonly state: 'open' | 'deleted' | 'restoring';
  readonly replicationFactor: number;
  readonly configs: Configs;
  /** The cluster's defaults that decide which records the topic keeps. */
  readonly defaults: Configs;
  /** Set if the metadata said that the cluster enforced rights. */
  readonly isEnforced?: true;
  readonly origins: readonly TopicOrigin[];
  /** Missing if it has none. */
  readonly growths?: readonly Pick<Growth, 'ends'>[];
  readonly nextProducerId: number;
  readonly partitions: readonly PartitionDescription[];
}

export function describeTopic(
  image: MetadataImage,
  { topicId, name, deletion, restore, growths, configs, partitions }: TopicImage,
  defaults: Configs,
): TopicDescription {
  const liveState = restore?.isRunning ? 'restoring' : 'open';
  return {
    name: deletion?.name ?? name,
    state: deletion ? 'deleted' : liveState,
    replicationFactor: Math.max(
      ...partitions.map(({ replicas, removing }) => replicas.length - removing.length),
    ),
    configs: Object.fromEntries(configs),
    defaults,
    ...(modeOf(image, 'off') === 'enforce' && { isEnforced: true }),
    origins: restore?.origins ?? [],
    ...(growths && { growths: endsOf(growths) }),
    nextProducerId: image.nextProducerId,
    partitions: partitions.map(({ leaderEpoch }, index) => {
      const pointer = pointerOf(image, topicId, index);
      const { revision = 0, root = '', startOffset = 0, endOffset = 0 } = pointer ?? {};
      return { leaderEpoch, revision, root, startOffset, endOffset };
    }),
  };
}

/**
 * Sorts the names of descriptions, the oldest first. The claim's generation comes before the
 * position of the metadata, which a recovery of the quorum sets back.
 */
export const compareDescriptions = (a: string, b: string): number =>
  numberIn(a) - numberIn(b) ||
  (stampIn(a) ?? 0) - (stampIn(b) ?? 0) ||
  Number(a > b) - Number(a < b);

/** length i32 | JSON */
export const descriptionFormat: NamedPart<TopicDescription> = namedPart<TopicDescription>(
  0x56_52_54_44, // "VRTD"
  (out, description) => {
    const json = Buffer.from(JSON.stringify(description));
    out.int32(json.length);
    out.bytes(json);
  },
  (reader) => {
    const json = new TextDecoder().decode(reader.view(reader.int32()));
    try {
      return JSON.parse(json);
    } catch {
      throw new CorruptError('it is not JSON');
    }
  },
);
