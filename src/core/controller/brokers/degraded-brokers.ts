import type { Clock } from '../../../base/env/ports.ts';
import type { DiskReport } from '../../../base/model/disk-report.ts';
import { ApiError } from '../../../base/model/errors.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';
import type { ChangePlan } from '../change-plan.ts';
import type { MetadataReplica } from '../metadata-replica.ts';
import { avoidDegraded } from '../partitions/avoid-degraded.ts';
import { type DiskLimits, DiskWatch } from './disk-watch.ts';

/** Reviews are at least this far apart, however many brokers report. */
const REVIEW_MS = 200;
/** A transfer holds up changes of the metadata, so one that fails is not retried sooner. */
const TRANSFER_RETRY_MS = 10_000;
/** Time for heartbeats to copy the event of a new flag, which a transfer would otherwise lose. */
const EVENT_COPY_MS = 1_000;
/** The most partitions that change in one entry. Nodes apply an entry in one turn. */
const MOVED_AT_A_TIME = 2_000;

export interface DegradedDependencies {
  readonly clock: Clock;
  readonly controller: {
    readonly replica: Pick<MetadataReplica, 'image' | 'leaderId' | 'onImage' | 'whenActive'>;
    readonly leaving: ReadonlySet<NodeId>;
    plan(validateOnly: false, decide: (plan: ChangePlan) => void, reason: string): Promise<void>;
  };
  /** Lets one of the suitable voters lead the quorum. False if there was none to ask. */
  transferLeadership(isSuitable: (voter: NodeId) => boolean): Promise<boolean>;
}

/**
 * On the active controller, flags degraded brokers and keeps work off them. Each review works from
 * the metadata alone, so it also covers new topics, elections, and what an earlier controller left.
 */
export class DegradedBrokers {
  readonly #dependencies: DegradedDependencies;
  readonly #watch: DiskWatch;
  #nextReviewMs = Number.NEGATIVE_INFINITY;
  #nextTransferMs = Number.NEGATIVE_INFINITY;
  /** The position of the metadata whose partitions were checked last. */
  #checkedPosition = -1;

  constructor(limits: DiskLimits, dependencies: DegradedDependencies) {
    this.#dependencies = dependencies;
    this.#watch = new DiskWatch(limits);
    const { clock, controller } = dependencies;
    controller.replica.onImage((before, after) =>
      this.#watch.follow(before, after, clock.monotonicMs()),
    );
    controller.replica.whenActive(() => this.#watch.reset());
  }

  /** Takes the report of an accepted heartbeat. Those come all the time, so no timer is needed. */
  reported(nodeId: NodeId, report: DiskReport): void {
    const { clock } = this.#dependencies;
    this.#watch.reported(nodeId, report);
    if (clock.monotonicMs() >= this.#nextReviewMs) void this.#review();
  }

  async #review(): Promise<void> {
    const { clock, controller } = this.#dependencies;
    this.#nextReviewMs = Number.POSITIVE_INFINITY;
    try {
      await this.#changeMetadata(controller.replica.image);
      await this.#resignIfDegraded();
    } catch (error) {
      // Another node is the active controller now, or this one is overloaded and will retry.
      if (!(error instanceof ApiError)) throw error;
    } finally {
      this.#nextReviewMs = clock.monotonicMs() + REVIEW_MS;
    }
  }

  async #changeMetadata(image: MetadataImage): Promise<void> {
    const { clock, controller } = this.#dependencies;
    const { degradedBrokers, position } = image;
    const change = this.#watch.review(image, clock.monotonicMs());
    if (!change && (degradedBrokers.size === 0 || position === this.#checkedPosition)) return;
    const decide = (plan: ChangePlan): void => {
      const record = change?.record;
      // The broker may have registered again in an entry that is not committed yet.
      if (record && plan.image.brokers.get(record.nodeId)?.brokerEpoch === record.brokerEpoch)
        plan.addWithoutLimit([record]);
      plan.addWithoutLimit(avoidDegraded(plan.image, MOVED_AT_A_TIME, controller.leaving));
    };
    const reason = change?.reason ?? `broker ${[...degradedBrokers.keys()].join(', ')} is degraded`;
    await controller.plan(false, decide, reason);
    this.#checkedPosition = position;
    if (change) this.#nextTransferMs = clock.monotonicMs() + EVENT_COPY_MS;
  }

  /** Every change of the metadata waits for the disk of the active controller. */
  async #resignIfDegraded(): Promise<void> {
    const { clock, controller, transferLeadership } = this.#dependencies;
    const { leaderId, image } = controller.replica;
    if (leaderId === null || !image.degradedBrokers.has(leaderId)) return;
    if (clock.monotonicMs() < this.#nextTransferMs) return;
    const isHealthy = (voter: NodeId): boolean =>
      isActive(image.brokers.get(voter)) && !image.degradedBrokers.has(voter);
    if (await transferLeadership(isHealthy))
      this.#nextTransferMs = clock.monotonicMs() + TRANSFER_RETRY_MS;
  }
}
