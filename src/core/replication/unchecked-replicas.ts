import { type BrokerEpoch, NO_BROKER_EPOCH } from '../../base/model/ids.ts';
import type { Log } from '../log/log.ts';
import type { LogDirectory } from '../log/log-directory.ts';
import { idOf } from '../log/log-identity.ts';
import type { PartitionImage } from '../metadata/image.ts';
import { recoveryEpoch } from '../metadata/recovery-gaps.ts';
import type { Partition } from './partition.ts';

export interface UncheckedDeps {
  readonly logs: Pick<LogDirectory, 'cleanStop'>;
}

export type Replica = Pick<Log, 'topicId' | 'topicPartition'>;

/**
 * The replicas of this broker that may lack safe records at their end, because their disk has been
 * through a crash. `TailChecks` keeps them from leading. The set outlasts a clean stop.
 */
export class UncheckedReplicas {
  readonly #deps: UncheckedDeps;
  /** By `idOf`, so that a renamed replica stays unchecked. */
  readonly #ids = new Set<string>();
  /** Set while the replicas of the disk are added. */
  #needsCheck: ((replica: Replica) => boolean) | undefined;
  #brokerEpoch: BrokerEpoch | undefined;

  constructor(deps: UncheckedDeps) {
    this.#deps = deps;
  }

  /**
   * @param servedEpoch the last broker epoch in which this broker was in service
   * @param addAll adds the replicas that the broker has at its start
   */
  start(brokerEpoch: BrokerEpoch, servedEpoch: BrokerEpoch, addAll: () => void): void {
    const { cleanStop } = this.#deps.logs;
    const isCurrent = (cleanStop?.brokerEpoch ?? NO_BROKER_EPOCH) >= servedEpoch;
    const unchecked = new Set(cleanStop?.unchecked);
    this.#needsCheck = (replica) => !isCurrent || unchecked.has(idOf(replica));
    addAll();
    this.#needsCheck = undefined;
    this.#brokerEpoch = brokerEpoch;
  }

  /** A replica that is created after the start is empty on purpose, and needs no check. */
  add(replica: Replica): void {
    if (this.#needsCheck?.(replica)) this.#ids.add(idOf(replica));
  }

  has(replica: Replica): boolean {
    return this.#ids.size > 0 && this.#ids.has(idOf(replica));
  }

  delete(replica: Replica): void {
    if (this.#ids.size > 0) this.#ids.delete(idOf(replica));
  }

  /** Whether an unclean election, or a recovery of the quorum, has chosen the replica as it is. */
  isLossAccepted(partition: Partition, state: PartitionImage): boolean {
    const { isr, eligible, leaderEpoch, uncleanEpoch } = state;
    if (isr.length + eligible.length > 1) return false;
    if (leaderEpoch === uncleanEpoch) return true;
    return recoveryEpoch(leaderEpoch) > Math.max(0, partition.log.leaderEpochs.latestEpoch);
  }

  stop(): void {
    const brokerEpoch = this.#brokerEpoch;
    if (brokerEpoch !== undefined)
      this.#deps.logs.cleanStop = { brokerEpoch, unchecked: [...this.#ids] };
  }
}
