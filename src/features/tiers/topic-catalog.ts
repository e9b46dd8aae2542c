import { forEachLimited } from '../../base/env/concurrency.ts';
import { randomId } from '../../base/env/random-id.ts';
import type { TopicId } from '../../base/model/ids.ts';
import type { MetadataImage } from '../../core/metadata/image.ts';
import { isTiered } from '../../core/metadata/tiers.ts';
import { retentionDefaults } from '../../core/replication/dynamic-settings.ts';
import type { Bucket } from './bucket.ts';
import { descriptionFolder, numberIn, objectName } from './format/object-names.ts';
import {
  compareDescriptions,
  describeTopic,
  descriptionFormat,
  type TopicDescription,
} from './format/topic-description.ts';
import type { Ownership } from './ownership.ts';
import type { TierDeps } from './tier-deps.ts';

const TOPICS_PER_UPDATE = 200;
const TOPICS_AT_A_TIME = 8;
/** About a day. A lifecycle rule that outlasts the retention must not expire a description. */
const REFRESH_GENERATIONS = 1_440;

/** Keeps a description of each tiered topic in the bucket. The controller's node writes them. */
export class TopicCatalog {
  readonly #bucket: Bucket;
  readonly #ownership: Ownership;
  readonly #deps: TierDeps;
  /** The fingerprint of what this node has written for each topic. */
  #written = new Map<TopicId, string>();

  constructor(bucket: Bucket, ownership: Ownership, deps: TierDeps) {
    this.#bucket = bucket;
    this.#ownership = ownership;
    this.#deps = deps;
  }

  /** Call it at each change of the metadata. Another controller may replace any description. */
  follow(): void {
    if (!this.#deps.isController()) this.#written = new Map();
  }

  /** Call it regularly, one call at a time. @throws StoreError */
  async update(): Promise<void> {
    const { replicas, isController, topicDefaults } = this.#deps;
    const { image } = replicas;
    if (!isController() || !this.#ownership.isOwner) return;
    const written = this.#written;
    const ids = new Set([...image.tiers.purged.keys(), ...image.tiers.pointers.keys()]);
    for (const topicId of written.keys()) if (!ids.has(topicId)) written.delete(topicId);
    const defaults = retentionDefaults(image, topicDefaults);
    const changed = ids
      .values()
      .map((topicId) => {
        const topic = image.topics.get(topicId);
        const description =
          topic && isTiered(topic) ? describeTopic(image, topic, defaults) : undefined;
        return { topicId, description, fingerprint: fingerprintOf(image, description) };
      })
      .filter(({ topicId, fingerprint }) => fingerprint !== written.get(topicId))
      .take(TOPICS_PER_UPDATE)
      .toArray();
    if (changed.length === 0) return;
    await this.#ownership.confirm();
    await forEachLimited(
      changed,
      TOPICS_AT_A_TIME,
      async ({ topicId, description, fingerprint }) => {
        // A write that fails may still take effect.
        written.delete(topicId);
        await this.#replace(image, topicId, description);
        written.set(topicId, fingerprint);
      },
    );
  }

  /** It removes only older descriptions, so a deposed controller cannot undo its successor's. */
  async #replace(
    { tiers, position }: MetadataImage,
    topicId: TopicId,
    description: TopicDescription | undefined,
  ): Promise<void> {
    const folder = descriptionFolder(topicId);
    const name = objectName(
      tiers.claim!.generation,
      randomId(this.#deps.random),
      'topic',
      position,
    );
    if (description)
      await this.#bucket.put(folder + name, descriptionFormat.encode(name, description));
    for (const other of (await this.#bucket.list(folder)).keys())
      if (numberIn(other) > 0 && compareDescriptions(other, name) < 0)
        await this.#bucket.remove(folder + other);
  }
}

/** An upload alone is no reason to write a description, as its root speaks for itself. */
function fingerprintOf(
  { tiers }: MetadataImage,
  description: TopicDescription | undefined,
): string {
  if (description === undefined) return '';
  const { generation, firstGeneration } = tiers.claim!;
  const { partitions, nextProducerId: _, ...rest } = description;
  return JSON.stringify([
    rest,
    partitions.map(({ leaderEpoch, root, startOffset }) => [
      leaderEpoch,
      root === '' && startOffset,
    ]),
    firstGeneration,
    Math.floor(generation / REFRESH_GENERATIONS),
  ]);
}
