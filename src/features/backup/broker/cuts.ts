import type { Clock, Timer, Timers } from '../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import type { CutService } from '../../../base/rpc/generated/varve/internal/v1/cut.ts';
import type { LedPartition, TakeCutRequest } from '../../../base/rpc/generated/varve/v1/backup.ts';
import { type MethodsOf, reflectedMethods } from '../../../base/rpc/protobuf/proto-codec.ts';
import { type PeerDeps, Peers } from '../../../core/broker/peers/peer-services.ts';
import type { CommitHold } from '../../../core/broker/transactions/commit-hold.ts';
import { TRANSACTIONS_TOPIC } from '../../../core/metadata/image.ts';
import type { LeaderRole } from '../../../core/replication/leader-role.ts';
import type { ReplicaManager } from '../../../core/replication/replica-manager.ts';
import { ledPartition, type NotedEnd, type NotedEnds, noteEnd } from './read-partitions.ts';

export const cutPeerMethods: MethodsOf<CutService> = reflectedMethods(
  'varve/internal/v1/cut.proto',
);

/** A broker that dies while it drives a cut holds no producer up for longer. */
const HOLD_MS = 250;
/** Backups to several destinations may fetch the ends of their cuts side by side. */
const KEPT_CUTS = 4;
const MAX_ID_LENGTH = 64;

export interface CutDeps extends PeerDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly replicas: ReplicaManager;
  readonly commitHold: CommitHold;
  readonly transactions: { loaded(partition: number): Promise<unknown> };
}

interface Hold {
  readonly cutId: string;
  readonly beganMs: number;
  readonly timer: Timer;
  readonly leaders: readonly LeaderRole[];
}

/**
 * Fixes the moment that a backup shows. Each broker holds its high watermarks from when it notes
 * them until all have done so, so there is a moment at which all notes are true. Only the high
 * watermark makes a record readable or acknowledges `acks=all`, whatever the API.
 */
export class Cuts {
  /** How long the last cut has held the high watermarks. */
  lastHoldMs = 0;
  readonly service: CutService = {
    beginCut: ({ cutId, partitions }) => this.holdCommits(cutId, partitions).then(() => ({})),
    holdEnds: async ({ cutId }) => {
      this.#holdEnds(cutId);
      return {};
    },
    endCut: async ({ cutId }) => ({ wasHeld: this.#release(cutId) }),
  };
  readonly #deps: CutDeps;
  readonly #peers: Peers<CutService>;
  readonly #noted = new Map<string, NotedEnds>();
  #hold: Hold | undefined;

  constructor(deps: CutDeps) {
    this.#deps = deps;
    this.#peers = new Peers(cutPeerMethods, this.service, deps);
  }

  /** Drives a cut to its end, also if the caller has gone. @throws ApiError if it is void */
  async take({ cutId, brokers }: TakeCutRequest): Promise<void> {
    if (cutId === '' || cutId.length > MAX_ID_LENGTH) {
      const detail = `the id of a cut must have 1 to ${MAX_ID_LENGTH} characters`;
      throw new ApiError(Errors.INVALID_REQUEST, detail);
    }
    if (new Set(brokers.map(({ nodeId }) => nodeId)).size < brokers.length)
      throw new ApiError(Errors.INVALID_REQUEST, 'a cut must name each broker only once');
    const peers = brokers.map(({ nodeId }) => this.#peers.at(nodeId as NodeId));
    const begun = brokers.map(({ partitions }, at) => peers[at]!.beginCut({ cutId, partitions }));
    const held = Promise.all(begun).then(() =>
      Promise.all(peers.map((peer) => peer.holdEnds({ cutId }))),
    );
    await Promise.allSettled([held]);
    const ended = peers.map(async (peer, at) => {
      await begun[at];
      if (!(await peer.endCut({ cutId })).wasHeld) throw tooLate();
    });
    await Promise.all([held, ...ended]);
  }

  async holdCommits(id: string, partitions: readonly LedPartition[]): Promise<void> {
    const { replicas, transactions, commitHold } = this.#deps;
    // A coordinator that loads goes on with the markers of the one before it, and the hold must
    // wait for those.
    for (const place of partitions) {
      const { topic, partition } = ledPartition(replicas, place).topicPartition;
      if (topic === TRANSACTIONS_TOPIC) await transactions.loaded(partition);
    }
    await commitHold.begin(id);
  }

  /** @throws ApiError */
  endsOf(cutId: string): NotedEnds {
    const ends = this.#noted.get(cutId);
    if (ends !== undefined) return ends;
    const detail = `broker ${this.#deps.nodeId} has restarted since the cut, or has taken ${KEPT_CUTS} later ones`;
    throw new ApiError(Errors.OFFSET_NOT_AVAILABLE, detail);
  }

  close(): void {
    if (this.#hold !== undefined) this.#release(this.#hold.cutId);
  }

  /** Producers wait from here on, so `findEnd` confirms the leaders only after the release. */
  #holdEnds(cutId: string): void {
    const { replicas, commitHold, clock, timers } = this.#deps;
    if (commitHold.id !== cutId || this.#hold !== undefined) throw tooLate();
    const leaders: LeaderRole[] = [];
    const timer = timers.after(HOLD_MS, () => this.#release(cutId));
    this.#hold = { cutId, leaders, timer, beganMs: clock.monotonicMs() };
    const ends = new WeakMap<LeaderRole, NotedEnd>();
    for (const { leader, log } of replicas.partitions()) {
      if (!leader?.knowsSafeRecords) continue;
      leader.holdHighWatermark();
      leaders.push(leader);
      ends.set(leader, noteEnd(log));
    }
    this.#noted.set(cutId, ends);
    if (this.#noted.size > KEPT_CUTS) this.#noted.delete(this.#noted.keys().next().value!);
  }

  /** False if one of the two holds had ended before. */
  #release(cutId: string): boolean {
    const wereCommitsHeld = this.#deps.commitHold.release(cutId);
    const hold = this.#hold;
    if (hold?.cutId !== cutId) return false;
    this.#hold = undefined;
    hold.timer.cancel();
    for (const leader of hold.leaders) leader.releaseHighWatermark();
    this.lastHoldMs = this.#deps.clock.monotonicMs() - hold.beganMs;
    return wereCommitsHeld;
  }
}

const tooLate = (): ApiError =>
  new ApiError(Errors.REQUEST_TIMED_OUT, `the brokers do not all answer within ${HOLD_MS} ms`);
