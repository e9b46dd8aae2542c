import type { Store } from '../../../src/base/object-store/store.ts';
import { type MetadataImage, topicByName } from '../../../src/core/metadata/image.ts';
import { pointerOf } from '../../../src/core/metadata/tiers.ts';
import { BucketArchive } from '../../../src/features/backup/bucket/bucket-archive.ts';
import { findRoot } from '../../../src/features/backup/bucket/find-root.ts';
import { restoreBucket } from '../../../src/features/backup/bucket/restore-bucket.ts';
import { readStoredTopics } from '../../../src/features/backup/bucket/stored-topics.ts';
import { Cluster } from '../../../src/features/backup/cluster.ts';
import { Transfer } from '../../../src/features/backup/transfer.ts';
import { endOf } from '../../../src/features/tiers/format/manifest.ts';
import { stampIn } from '../../../src/features/tiers/format/object-names.ts';
import { STRINGS } from '../whole/company.ts';
import { EVENTS, ORDERS, TOPICS } from './ledger.ts';
import { move, placementOf } from './operator.ts';
import type { Stage } from './stage.ts';

export const DEPOSED_ROOTS = 'site losses after the upload of a deposed leader';
const CHECKER = 'the bucket alone has every uploaded record';

interface Loss {
  readonly store: Store;
  readonly image: MetadataImage;
  readonly atMs: number;
  /** The topic of which a deposed leader has just written a root. */
  readonly deposed: string | undefined;
}

/** Keeps what a loss of all nodes would leave after each change of a root or a description. */
export class SiteLosses {
  readonly #stage: Stage;
  readonly #losses: Loss[] = [];

  constructor(stage: Stage) {
    const { bucket, watch, world } = stage;
    const { onChanged } = bucket;
    this.#stage = stage;
    deposeUploaders(stage);
    bucket.onChanged = (request) => {
      onChanged(request);
      if (!/\.(root|topic)$/.test(request.name) || stage.isAtRest) return;
      const [, topicId, , name] = request.name.split('/');
      const { image } = watch;
      const topic = image.topics.get(topicId as never);
      const isDeposed =
        request.operation === 'put' &&
        name!.endsWith('.root') &&
        stampIn(name!)! < topic!.partitions[0]!.leaderEpoch;
      if (isDeposed) stage.count(DEPOSED_ROOTS);
      const deposed = isDeposed ? topic!.name : undefined;
      this.#losses.push({ store: bucket.readOnlyCopy(), image, atMs: world.nowMs, deposed });
    };
  }

  /** Checks the choice of roots after each loss, and restores from one for each topic. */
  async check(): Promise<void> {
    const stage = this.#stage;
    const random = stage.world.scene.random.fork('site losses');
    for (const topic of TOPICS) {
      const losses = this.#losses.filter((loss) => committed(loss, topic)?.root);
      if (stage.violations.length > 0 || losses.length === 0) continue;
      try {
        for (const loss of losses) await this.#checkRoot(loss, topic);
        const loss = losses.findLast(({ deposed }) => deposed === topic) ?? random.pick(losses);
        if (topic === ORDERS || topic === EVENTS) await this.#restore(loss, topic);
      } catch (error) {
        stage.report(CHECKER, `${topic}: ${(error as Error).stack}`);
      }
    }
  }

  async #checkRoot(loss: Loss, topic: string): Promise<void> {
    const stage = this.#stage;
    const { topicId } = topicByName(loss.image, topic)!;
    const archive = new BucketArchive(loss.store, stage.world.scene.env.timers);
    const stored = await readStoredTopics(archive, undefined, (text) =>
      stage.report(CHECKER, text),
    );
    const { roots, description } = stored.find((each) => each.topicId === topicId)!;
    const objects = archive.objectsOf({ topicId, partition: 0 });
    const { root } = await findRoot(objects, roots.get(0)!, description?.partitions[0]);
    this.#checkRange(loss, topic, root.startOffset, endOf(root));
    stage.count('roots chosen after a site loss');
  }

  #checkRange(loss: Loss, topic: string, start: number, end: number): void {
    const pointer = committed(loss, topic)!;
    if (end < pointer.endOffset || start > this.#stage.startOf(topic))
      this.#stage.report(
        CHECKER,
        `at ${loss.atMs} ms it gives ${start} to ${end} of ${topic}, for ${JSON.stringify(pointer)}`,
      );
  }

  async #restore(loss: Loss, topic: string): Promise<void> {
    const { client, world, ledger, report, count } = this.#stage;
    const { env } = world.scene;
    const as = `restored-${topic}`;
    const warn = (): void => {};
    const cluster = new Cluster(client, env, undefined, warn);
    const plan = await restoreBucket(
      { cluster, store: loss.store, transfer: new Transfer(env), warn },
      {
        topic: topicByName(loss.image, topic)!.topicId,
        as,
        // The live store has later erasures, which a lost site would not tell.
        revives: true,
        configs: { 'remote.storage.enable': 'false', 'retention.bytes': '-1' },
      },
    );
    const { start: from, end: to } = plan.topics[0]!.partitions[0]!;
    this.#checkRange(loss, topic, from, to);
    const consumer = client.consumer({ topics: [as], from: 'earliest', until: 'end', ...STRINGS });
    const records = await Array.fromAsync(consumer);
    await consumer.close();
    ledger.read({ reader: 'a restore from the bucket', topic, from, to, records }, loss.atMs);
    for (const marker of records.filter(({ value }) => value === null))
      if (
        records.some(
          ({ key, value, offset }) =>
            key === marker.key && value !== null && offset < marker.offset,
        )
      )
        report('a restore obeys uploaded erase markers', `${marker.key} at ${marker.offset}`);
    await client.admin().deleteTopic(as, { purge: true });
    count('restores from the bucket');
  }
}

/** Moves the leadership away from a node while its root is on its way, up to twice in a seed. */
function deposeUploaders(stage: Stage): void {
  const { bucket, watch, world } = stage;
  const { fateOf } = bucket;
  const random = world.scene.random.fork('deposed uploaders');
  let left = 2;
  bucket.fateOf = (request) => {
    const { nodeId, operation, name } = request;
    const isRoot = operation === 'put' && name.endsWith('.root');
    if (!isRoot || world.isHealed || !random.chance(0.1) || left-- <= 0) return fateOf(request);
    const topic = watch.image.topics.get(name.split('/')[1] as never)!.name;
    const others = placementOf(stage, topic).replicas.filter((id) => id !== nodeId);
    void move(stage, topic, [...others, nodeId].slice(0, 3));
    return { afterMs: random.between(100, 2_000) };
  };
}

function committed({ image }: Loss, name: string) {
  const topic = topicByName(image, name);
  return topic && pointerOf(image, topic.topicId, 0);
}
