import type { Clock } from '../../../base/env/ports.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { fencedBrokers, type MetadataImage } from '../../metadata/image.ts';

/**
 * Kafka's default `broker.session.timeout.ms`, which is how long Kafka takes to notice a dead
 * broker.
 */
const RECENT_MS = 9_000;

/** Remembers when brokers left service without handing over their partitions. */
export class Departures {
  readonly #clock: Clock;
  readonly #leftAtMs = new Map<NodeId, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  follow(before: MetadataImage, after: MetadataImage): void {
    for (const { nodeId } of fencedBrokers(after)) {
      const isSudden = before.brokers.get(nodeId)?.state === 'unfenced';
      if (isSudden) this.#leftAtMs.set(nodeId, this.#clock.monotonicMs());
    }
  }

  /** The brokers that left within the last seconds. */
  get recent(): NodeId[] {
    const sinceMs = this.#clock.monotonicMs() - RECENT_MS;
    return [...this.#leftAtMs].flatMap(([nodeId, atMs]) => (atMs > sinceMs ? [nodeId] : []));
  }
}
