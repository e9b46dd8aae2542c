import { type Backoff, backoffMs } from '../../base/env/backoff.ts';
import type { Random, Timers } from '../../base/env/ports.ts';
import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { TopicId } from '../../base/model/ids.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { InSyncMember, IsrProposal, LeaderView } from './in-sync-replicas.ts';
import type { Partition } from './partition.ts';

/** The in-sync set that the leader of a partition asks for. */
export interface IsrChange {
  readonly topicId: TopicId;
  readonly partition: number;
  /** The newest change of the partition that the leader knows. */
  readonly partitionEpoch: number;
  /** All in-sync replicas but the leader itself. */
  readonly followers: readonly InSyncMember[];
}

/** The requests of replication to the active controller. */
export interface IsrController {
  /**
   * Changes ISRs, and returns one error for each change, in order. Rejects if the outcome is
   * unknown.
   */
  changeIsr(changes: readonly IsrChange[]): Promise<readonly ProtocolError[]>;
}

export interface IsrChangesDeps {
  canJoin(partition: Partition, ...candidate: Parameters<LeaderView['canJoin']>): boolean;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly controller: IsrController;
}

/** The most changes in one request. Every node applies them in one turn of the event loop. */
const CHANGES_MAX = 2_000;
const BETWEEN_ATTEMPTS: Backoff = { firstMs: 20, maxMs: 500 };

interface Asked {
  readonly partition: Partition;
  readonly inSync: NonNullable<Partition['inSync']>;
  readonly proposal: IsrProposal;
}

/**
 * Asks the controller to change the ISRs of the partitions that this broker leads (Kafka's
 * AlterPartition). All partitions share one request at a time.
 */
export class IsrChanges {
  readonly #deps: IsrChangesDeps;
  readonly #partitions = new Set<Partition>();
  #isAsking = false;
  #failures = 0;
  #isStopped = false;

  constructor(deps: IsrChangesDeps) {
    this.#deps = deps;
  }

  /** Call it when the ISR of a partition may have to change. */
  check(partition: Partition): void {
    if (this.#partitions.has(partition) || this.#wanted(partition) === undefined) return;
    this.#partitions.add(partition);
    if (!this.#isAsking) this.#askAfter(0);
  }

  stop(): void {
    this.#isStopped = true;
  }

  #wanted(partition: Partition): IsrProposal | undefined {
    const { leader, offsets } = partition;
    return leader?.inSync.wanted({
      ...offsets,
      epochStartOffset: leader.epochStartOffset,
      canJoin: (...candidate) => this.#deps.canJoin(partition, ...candidate),
    });
  }

  #askAfter(ms: number): void {
    this.#isAsking = true;
    this.#deps.timers.after(ms, () => void this.#ask());
  }

  async #ask(): Promise<void> {
    const asked = this.#takeWanted();
    if (asked.length > 0 && !this.#isStopped) {
      try {
        const changes = asked.map(({ partition, proposal }) => changeOf(partition, proposal));
        const errors = await this.#deps.controller.changeIsr(changes);
        const refused = asked.filter((each, i) => !wasTaken(each, errors[i]!));
        this.#failures = refused.length === 0 ? 0 : this.#failures + 1;
      } catch (err) {
        this.#failures++;
        for (const { inSync, proposal } of asked) inSync.uncertain(proposal);
        this.#deps.logger.warn({ err }, 'it is not known whether in-sync sets were changed');
      }
    }
    this.#isAsking = false;
    if (this.#isStopped) return;
    // Partitions with a refused or unknown outcome are checked again later, when the metadata may
    // be newer.
    for (const { partition } of asked) if (this.#wanted(partition)) this.#partitions.add(partition);
    if (this.#partitions.size === 0) return;
    this.#askAfter(backoffMs(BETWEEN_ATTEMPTS, this.#failures, this.#deps.random));
  }

  #takeWanted(): Asked[] {
    const asked: Asked[] = [];
    for (const partition of this.#partitions) {
      if (asked.length === CHANGES_MAX) break;
      this.#partitions.delete(partition);
      const proposal = this.#wanted(partition);
      const { inSync } = partition;
      if (proposal === undefined || inSync === null) continue;
      inSync.propose(proposal);
      asked.push({ partition, inSync, proposal });
    }
    return asked;
  }
}

/**
 * Passes the controller's response to the ISR. Returns false if the proposal was refused and may be
 * made again.
 */
function wasTaken({ inSync, proposal }: Asked, error: ProtocolError): boolean {
  const isChanged =
    error === Errors.NONE ||
    error === Errors.INVALID_UPDATE_VERSION ||
    error === Errors.FENCED_LEADER_EPOCH;
  if (isChanged) inSync.outdated(proposal);
  else inSync.refused(proposal);
  return isChanged;
}

function changeOf(
  { topicId, topicPartition }: Partition,
  { partitionEpoch, followers }: IsrProposal,
): IsrChange {
  const { partition } = topicPartition;
  return { topicId, partition, partitionEpoch, followers };
}
