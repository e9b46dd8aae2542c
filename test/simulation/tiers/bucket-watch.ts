import { emptyImage, type MetadataImage } from '../../../src/core/metadata/image.ts';
import { pointerOf } from '../../../src/core/metadata/tiers.ts';
import type { Partition } from '../../../src/core/replication/partition.ts';
import type { ServerCluster } from '../../support/server-cluster.ts';
import type { BucketRequest } from '../env/simulated-bucket.ts';
import { namedObjects, pointersIn } from './bucket-contents.ts';

export type Report = (checker: string, problem: string) => void;

/** Checks what must hold at all times. It looks whenever the bucket changes, or a node evicts. */
export class BucketWatch {
  readonly #cluster: ServerCluster;
  readonly #ids: readonly number[];
  readonly #report: Report;
  readonly #starts = new Map<string, number>();
  #newest = emptyImage;
  #named = { roots: '', names: [] as string[] };

  /** @param ids the nodes of the cluster that owns the bucket */
  constructor(cluster: ServerCluster, ids: readonly number[], report: Report) {
    this.#cluster = cluster;
    this.#ids = ids;
    this.#report = report;
    cluster.bucket!.onChanged = (request) => this.#changed(request);
    const { onLogged } = cluster;
    cluster.onLogged = (id, line) => {
      onLogged(id, line);
      if (line.message === 'evicted a segment') this.look();
    };
  }

  /** The newest metadata that any node has had. */
  get image(): MetadataImage {
    for (const { server } of this.#cluster.nodes
      .values()
      .filter(({ id }) => this.#ids.includes(id)))
      if (server && server.image.position > this.#newest.position) this.#newest = server.image;
    return this.#newest;
  }

  /** The replicas that have a pointer, on the nodes that serve. */
  *replicas(): Generator<[nodeId: number, replica: Partition]> {
    const { tiers, topics } = this.image;
    for (const id of this.#ids) {
      const replicas = this.#cluster.nodes.get(id)?.server?.broker?.services.replicas;
      for (const [topicId, ofTopic] of tiers.pointers)
        for (const index of ofTopic.keys()) {
          const replica = replicas?.partition(topics.get(topicId)!.name, index);
          if (replica?.topicId === topicId) yield [id, replica];
        }
    }
  }

  look(): void {
    const { image } = this;
    const bucket = this.#cluster.bucket!;
    const pointers = pointersIn(image);
    const roots = pointers.map(([, { root }]) => root).join();
    if (roots !== this.#named.roots) this.#named = { roots, names: namedObjects(bucket, image) };
    for (const name of this.#named.names)
      if (!bucket.objects.has(name)) this.#report('named objects exist', `${name} is missing`);
    for (const [folder, { startOffset }] of pointers) {
      if (startOffset < (this.#starts.get(folder) ?? 0))
        this.#report('the start of a pointer never falls', `${folder} is back at ${startOffset}`);
      this.#starts.set(folder, startOffset);
    }
    for (const [id, { log, topicId, topicPartition }] of this.replicas()) {
      const { evictedTo, endOffset } = pointerOf(image, topicId, topicPartition.partition)!;
      if (log.localStartOffset > Math.max(log.logStartOffset, Math.min(evictedTo, endOffset)))
        this.#report(
          'the pointer covers what is evicted',
          `node ${id} has ${topicPartition.topic} from ${log.localStartOffset}; the pointer ends at ${endOffset}, and allows ${evictedTo}`,
        );
    }
  }

  #changed({ nodeId, operation, name }: BucketRequest): void {
    if (!this.#ids.includes(nodeId))
      this.#report('only the owner changes the bucket', `machine ${nodeId}: ${operation} ${name}`);
    this.look();
  }
}
