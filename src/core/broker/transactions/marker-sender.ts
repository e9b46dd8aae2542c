import { Alarm } from '../../../base/env/alarm.ts';
import type { Clock, Random, Timers } from '../../../base/env/ports.ts';
import { ApiError } from '../../../base/model/errors.ts';
import type { NodeId, TopicId } from '../../../base/model/ids.ts';
import type {
  Marker,
  TransactionPeerService,
} from '../../../base/rpc/generated/varve/internal/v1/transaction_peer.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { StoredTransaction } from '../../transaction/transaction-state.ts';
import { Retrier } from '../retrier.ts';

export const MARKERS_A_CALL = 1_000;

export interface MarkerSenderDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly background: Background;
  image(): MetadataImage;
  /** Resolves when `image` has all that the controller had committed before the call. */
  catchUp(signal: AbortSignal): Promise<void>;
  at(nodeId: NodeId): Pick<TransactionPeerService, 'writeMarkers'>;
}

/** A marker that is not known to be written. */
interface Unwritten {
  readonly topicId: TopicId;
  readonly partition: number;
  readonly outcome: Omit<Marker, 'topicId' | 'partition' | 'leaderEpoch'>;
  /** Fires when its coordinator has ended. */
  readonly signal: AbortSignal;
  /** Made at the first failure. */
  retrier?: Retrier;
  /** Call it once: the marker is written, needless, or given up. */
  settle(): void;
}

/**
 * Brings the markers of all coordinators of this broker to the leaders of their partitions, and
 * never gives up.
 */
export class MarkerSender {
  readonly #deps: MarkerSenderDeps;
  #queued: Unwritten[] = [];
  #failed: Unwritten[] = [];
  /**
   * Each with the leader epoch of its newest attempt. Only the response to that attempt counts: its
   * leader must remember the marker, so that it refuses a copy that comes late.
   */
  readonly #sent = new Map<Unwritten, number>();
  /** Failed markers go again together, after the shortest of their pauses. */
  readonly #retry: Alarm;
  #isCatchingUp = false;
  #topics: MetadataImage['topics'] | undefined;

  constructor(deps: MarkerSenderDeps) {
    this.#deps = deps;
    this.#retry = new Alarm(deps, () => this.#retryNow());
  }

  /**
   * Resolves when every partition of a decided transaction has its marker. Rejects if the signal
   * has fired by then.
   */
  async send(
    ending: StoredTransaction,
    coordinatorEpoch: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { producerId, producerEpoch, status, offset: decisionOffset } = ending;
    const commit = status === 'PrepareCommit';
    const outcome = { producerId, producerEpoch, commit, coordinatorEpoch, decisionOffset };
    await Promise.all(
      ending.topics.flatMap(({ topicId, partitions }) =>
        partitions.map(
          (partition) =>
            new Promise<void>((settle) =>
              this.#queue({ topicId, partition, outcome, signal, settle }),
            ),
        ),
      ),
    );
    signal.throwIfAborted();
  }

  /**
   * Sends markers again whose leader has changed. The old one may be frozen, and its call would
   * take seconds to fail. Failed markers may have a leader now, so their back-off starts again.
   */
  follow(): void {
    const { topics } = this.#deps.image();
    if (topics === this.#topics) return;
    this.#topics = topics;
    for (const [marker, leaderEpoch] of this.#sent) {
      if (topics.get(marker.topicId)?.partitions[marker.partition]?.leaderEpoch === leaderEpoch)
        continue;
      this.#sent.delete(marker);
      marker.retrier?.reset();
      this.#queue(marker);
    }
    for (const marker of this.#failed) marker.retrier?.reset();
    this.#retryNow();
  }

  /** Call it after the coordinators have ended. */
  stop(): void {
    this.#retry.cancel();
    for (const marker of this.#failed.splice(0)) marker.settle();
  }

  #queue(marker: Unwritten): void {
    if (this.#queued.push(marker) === 1) this.#deps.timers.nextTurn(() => this.#flush());
  }

  #retryLater(marker: Unwritten): void {
    if (marker.signal.aborted) {
      marker.settle();
      return;
    }
    this.#failed.push(marker);
    marker.retrier ??= new Retrier(this.#deps);
    this.#retry.ringBy(this.#deps.clock.monotonicMs() + marker.retrier.next());
  }

  #retryNow(): void {
    this.#retry.cancel();
    for (const marker of this.#failed.splice(0)) this.#queue(marker);
  }

  #flush(): void {
    const { topics } = this.#deps.image();
    const stateOf = ({ topicId, partition }: Unwritten) =>
      topics.get(topicId)?.partitions[partition];
    const byLeader = Map.groupBy(this.#queued.splice(0), (marker) => {
      if (marker.signal.aborted) return null;
      return topics.has(marker.topicId) ? (stateOf(marker)?.leader ?? null) : 'unknown';
    });
    for (const [leader, markers] of byLeader) {
      if (leader === null) for (const marker of markers) this.#retryLater(marker);
      else if (leader === 'unknown')
        this.#deps.background('look for deleted topics', this.#dropDeleted(markers));
      else {
        for (const marker of markers) this.#sent.set(marker, stateOf(marker)!.leaderEpoch);
        for (let at = 0; at < markers.length; at += MARKERS_A_CALL)
          this.#deps.background(
            'write markers',
            this.#write(leader, markers.slice(at, at + MARKERS_A_CALL)),
          );
      }
    }
  }

  async #write(leader: NodeId, unwritten: readonly Unwritten[]): Promise<void> {
    const markers = unwritten.map((each) => {
      const { topicId, partition, outcome } = each;
      return { topicId, partition, leaderEpoch: this.#sent.get(each)!, ...outcome };
    });
    const response = await this.#deps.at(leader).writeMarkers({ markers }).catch(unlessRefused);
    for (const [at, marker] of unwritten.entries()) {
      // Meanwhile it may have been sent to a newer leader.
      if (this.#sent.get(marker) !== markers[at]!.leaderEpoch) continue;
      this.#sent.delete(marker);
      const written = response?.markers[at];
      if (written !== undefined && written.error === undefined) marker.settle();
      else this.#retryLater(marker);
    }
  }

  /**
   * A topic that this broker does not know may be newer than its metadata. Only current metadata
   * prove a deletion.
   */
  async #dropDeleted(markers: readonly Unwritten[]): Promise<void> {
    let isCurrent = false;
    if (!this.#isCatchingUp) {
      this.#isCatchingUp = true;
      isCurrent = await this.#deps.catchUp(markers[0]!.signal).then(
        () => true,
        () => false,
      );
      this.#isCatchingUp = false;
    }
    const { topics, removedTopics } = this.#deps.image();
    for (const marker of markers) {
      const isDeleted =
        removedTopics.has(marker.topicId) || (isCurrent && !topics.has(marker.topicId));
      if (isDeleted) marker.settle();
      else this.#retryLater(marker);
    }
  }
}

function unlessRefused(error: unknown): undefined {
  if (!(error instanceof ApiError)) throw error;
}
