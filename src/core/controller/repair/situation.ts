import type { DiskSize } from '../../../base/model/disk-report.ts';
import type { NodeId, TopicId, TopicPartition } from '../../../base/model/ids.ts';
import type { Advice, ProblemKind } from '../../../base/model/problems.ts';
import type {
  ReportedReplica,
  ReportReplicasResponse,
} from '../../../base/rpc/generated/varve/internal/v1/repair.ts';
import {
  type BrokerImage,
  isActive,
  type MetadataImage,
  sortedBrokers,
  type TopicImage,
} from '../../metadata/image.ts';
import { Layout } from '../../placement/layout.ts';
import type { QuorumMember } from '../api/quorum-api.ts';
import { isCordoned } from '../brokers/cordon.ts';
import type { RepairConfig } from './repair-config.ts';
import type { Standing } from './standings.ts';

/** A disk gets replicas automatically while it stays below this share. */
export const ROOM_SHARE = 0.8;

export const roomOn = (
  { totalBytes, freeBytes }: DiskSize = {},
  share: number = ROOM_SHARE,
): number =>
  totalBytes === undefined || freeBytes === undefined
    ? Number.POSITIVE_INFINITY
    : freeBytes - (1 - share) * totalBytes;

/** A node that asks to join under the id of a member or a broker, with another data directory. */
export interface Applicant {
  readonly nodeId: NodeId;
  readonly directoryId: string;
  /** 0 if it is not known. */
  readonly freeBytes: number;
  /** Only an empty data directory can replace the one that the cluster knows. */
  readonly disk: 'empty' | 'used' | 'older copy';
}

/** What a broker has said of itself, after it had the metadata that a decision rests on. */
export class Report {
  readonly disk: DiskSize;
  readonly lacksBucket: boolean;
  readonly #replicas: ReadonlyMap<string, ReportedReplica[]>;

  constructor({ replicas, lacksBucket, ...disk }: ReportReplicasResponse) {
    this.disk = disk;
    this.lacksBucket = lacksBucket;
    const byTopic = new Map<string, ReportedReplica[]>();
    for (const replica of replicas) {
      const ofTopic = byTopic.get(replica.topicId) ?? [];
      ofTopic[replica.partition] = replica;
      byTopic.set(replica.topicId, ofTopic);
    }
    this.#replicas = byTopic;
  }

  of(topicId: TopicId, index: number): ReportedReplica | undefined {
    return this.#replicas.get(topicId)?.[index];
  }
}

/** What it takes a call to each broker to learn. */
export interface Evidence {
  /** A broker that is missing here neither gives nor gets anything. */
  readonly reports: ReadonlyMap<NodeId, Report>;
  /** The empty data directory that answers at the registered address of each applicant's id. */
  readonly directories: ReadonlyMap<NodeId, string>;
}

/** All that a decision on repairs rests on. */
export interface Situation extends RepairConfig {
  readonly image: MetadataImage;
  readonly standings: ReadonlyMap<NodeId, Standing>;
  readonly members: readonly QuorumMember[];
  readonly applicants: readonly Applicant[];
  /** From heartbeats. */
  readonly disks: ReadonlyMap<NodeId, DiskSize>;
  /** False while the files of replicas that have just left a full disk may still be there. */
  readonly mayRelieve: boolean;
  /**
   * Missing in a first look, which assumes the best: every leader serves, and every replica fits.
   * Only if that look finds a step are the brokers asked, and only a step with evidence is taken.
   */
  readonly evidence?: Evidence;
}

export interface AutomaticMove {
  readonly topicId: TopicId;
  readonly index: number;
  /** The move is dropped if the partition has changed since. */
  readonly partitionEpoch: number;
  readonly target: readonly NodeId[];
}

export type Step =
  | { readonly kind: 'replace'; readonly applicant: Applicant }
  | { readonly kind: 'owe-vote'; readonly fromId: NodeId; readonly heirId: NodeId }
  | { readonly kind: 'remove-voter' | 'promote'; readonly member: QuorumMember }
  | { readonly kind: 'settle-vote' }
  | { readonly kind: 'move' | 'relieve'; readonly moves: readonly AutomaticMove[] };

/** Something that is not as it should be. `nextStep` is what an operator can do about it. */
export interface Need extends Advice {
  readonly nodeIds?: readonly NodeId[];
  readonly partitions?: readonly TopicPartition[];
  /** What the controller can do now. */
  readonly step?: Step;
  /** The controller is at work on it already. */
  readonly isUnderWay?: boolean;
}

/** A problem whose partitions are named only to those who may see them. */
export interface Finding extends Advice {
  readonly kind: ProblemKind;
  readonly nodeIds?: readonly number[] | undefined;
  readonly partitions?: readonly TopicPartition[] | undefined;
}

/** The size of a partition whose leader serves it; undefined if there is no such leader. */
export function servedBytes(
  { evidence }: Situation,
  { topicId, partitions }: TopicImage,
  index: number,
): number | undefined {
  const { leader, leaderEpoch } = partitions[index]!;
  if (leader === null) return undefined;
  if (evidence === undefined) return 1;
  const replica = evidence.reports.get(leader)?.of(topicId, index);
  return replica?.servedEpoch === leaderEpoch ? replica.bytes : undefined;
}

export const voterIdsOf = ({ members }: Situation): NodeId[] =>
  members.flatMap(({ nodeId, role }) => (role === 'voter' ? nodeId : []));

/** Whether a broker may get replicas or a vote automatically. */
export const isFit = ({ image, standings }: Situation, { nodeId }: BrokerImage): boolean =>
  standings.get(nodeId) === 'trusted' &&
  !isCordoned(image, nodeId) &&
  !image.degradedBrokers.has(nodeId);

/** The brokers without partitions. */
export function brokersOf(situation: Situation): Layout {
  const { image, evidence, disks } = situation;
  const layout = new Layout(sortedBrokers(image));
  for (const known of image.brokers.values()) {
    const { nodeId } = known;
    const broker = layout.broker(nodeId);
    const disk =
      evidence === undefined ? (disks.get(nodeId) ?? {}) : evidence.reports.get(nodeId)?.disk;
    broker.isRunning = isActive(known);
    broker.gives = broker.isRunning && !isCordoned(image, nodeId);
    broker.takes = disk !== undefined && isFit(situation, known);
    broker.roomBytes = roomOn(disk);
  }
  return layout;
}
