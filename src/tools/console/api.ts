import type { Acl, Operation, Resource } from '../../base/model/acl.ts';
import type { Ailment } from '../../base/model/ailments.ts';
import type {
  ClusterEvent,
  PartitionDescription,
} from '../../base/rpc/generated/varve/v1/admin.ts';
import type { OldestTransaction, TransactionScan } from '../../client/admin/transaction-scan.ts';
import type {
  AccessExplanation,
  AccessMode,
  Quota,
  UserDescription,
} from '../../client/api/admin-access.ts';
import type { ConfigEntry } from '../../client/api/admin-configs.ts';
import type { GroupDescription, GroupListing } from '../../client/api/admin-groups.ts';
import type { ClusterHealth } from '../../client/api/admin-health.ts';
import type { JobState, QueueWorker, UnfinishedJob } from '../../client/api/admin-jobs.ts';
import type { QueueDescription } from '../../client/api/admin-queues.ts';
import type { QuorumDescription } from '../../client/api/admin-quorum.ts';
import type { DeletedTopicListing } from '../../client/api/admin-topics.ts';
import type { BrokerState } from '../../client/health/observed.ts';
import type { Progress } from '../operations/copy-progress.ts';

/**
 * The calls of the page: `POST api/NAME` with JSON in both directions. Page and node come from one
 * build, so this is not a public API. A number that is not known is `null`.
 */
export interface Api extends LoginApi, UserApi {}

/** The calls that need no login. */
export interface LoginApi {
  visitor(input: Nothing): VisitorView;
  login(input: { name: string; password: string }): Nothing;
  logout(input: Nothing): Nothing;
  beginOidc(input: Nothing): { url: string };
  finishOidc(input: { query: string }): Nothing;
}

export interface UserApi {
  cluster(input: Nothing): ClusterView;
  health(input: Nothing): ClusterHealth;
  contact(input: Nothing): ContactView;
  events(input: Nothing): readonly ClusterEvent[];
  broker(input: { nodeId: number }): BrokerView;
  quorum(input: Nothing): QuorumDescription;
  brokerSettings(input: { nodeId: number }): readonly ConfigEntry[];
  topics(input: Nothing): readonly TopicRow[];
  deletedTopics(input: Nothing): readonly DeletedTopicListing[];
  topic(input: { topic: string }): TopicView;
  topicSettings(input: { topic: string }): readonly ConfigEntry[];
  schedules(input: {
    topic: string;
    cursor?: string | undefined;
    id?: string | undefined;
  }): Paged<ScheduleRow>;
  messages(input: MessageQuery): MessagePage;
  message(input: { topic: string; partition: number; offset: number }): Message;
  /**
   * Lines of `varve consume --format json` for the first of these messages: as many as fit, and at
   * least one. Null if one is gone.
   */
  exportMessages(input: { topic: string; places: readonly Place[] }): readonly (string | null)[];
  groups(input: Nothing): { groups: readonly GroupRow[]; warnings: readonly string[] };
  group(input: { group: string }): GroupView;
  queues(input: Nothing): readonly QueueRow[];
  queue(input: { queue: string }): QueueDescription;
  jobs(input: { queue: string; state: JobState; cursor?: string | undefined }): Paged<JobRow>;
  job(input: { queue: string; id: string }): Message;
  queueActivity(input: { queue: string }): QueueActivity;
  deadLetters(input: { queue: string; cursor?: string | undefined }): Paged<DeadLetterRow>;
  workers(input: { queue: string }): Some<QueueWorker>;
  transactions(input: Nothing): TransactionsView;
  users(input: { part?: string | undefined }): Some<UserDescription>;
  acls(input: AclQuery): Some<Acl>;
  quotas(input: { part?: string | undefined }): Some<Quota>;
  explain(input: Request): AccessExplanation;
  preview(input: { change: ChangeName; input: unknown }): Preview & { token: string };
  confirm(input: { token: string }): { done: string };
}

type Nothing = Record<string, never>;
export type Input<Name extends keyof Api> = Parameters<Api[Name]>[0];
export type Output<Name extends keyof Api> = ReturnType<Api[Name]>;

/** Times in ms since 1970, and a value for each. */
export type Series = readonly [timesMs: readonly number[], values: readonly (number | null)[]];

export interface NodeView {
  readonly nodeId: number;
  readonly version: string;
  readonly isReadOnly: boolean;
}

export interface VisitorView {
  readonly ways: {
    readonly isNeeded: boolean;
    /** False if a login would cross the network without TLS. */
    readonly isPrivate: boolean;
    readonly byPassword: boolean;
    readonly byOidc: boolean;
  };
  /** The browser has a cookie whose login no longer holds. */
  readonly hasEnded: boolean;
  /** Null for a stranger. */
  readonly inside: InsideView | null;
}

export interface InsideView extends NodeView {
  /** Null without a login. */
  readonly principal: string | null;
  readonly mode: AccessMode;
  /** Changes with the visitor's rights. */
  readonly rights: string;
}

/** A part of a list that may be long. */
export interface Some<Row> {
  readonly rows: readonly Row[];
  readonly hasMore: boolean;
}

export interface Paged<Row> {
  readonly rows: readonly Row[];
  /** Asks for the next page; null on the last one. */
  readonly cursor: string | null;
}

export interface AclQuery {
  readonly user?: string | undefined;
  readonly resource?: Resource | undefined;
  /** Selects the ACLs that apply to this name: by itself, by a prefix or by `*`. */
  readonly name?: string | undefined;
}

export interface Request {
  /** By default the visitor. */
  readonly user?: string | undefined;
  readonly host?: string | undefined;
  readonly operation: Operation;
  readonly resource: Resource;
  readonly name?: string | undefined;
}

/** What a partition, a topic or the cluster holds, counting one replica. */
export interface Usage {
  /** The span of offsets; a compacted topic has fewer records. */
  readonly records: number | null;
  readonly bytes: number | null;
  /** Records that arrive per second. */
  readonly rate: number | null;
  /** The partitions that these figures lack, because no leader has answered for them. */
  readonly missing: number;
}

/** Whom this node reaches. Every page warns if it is not all. */
export interface ContactView {
  /** No controller answers. Brokers that do not answer then count as down in all views. */
  readonly isStale: boolean;
  /** Names the brokers that are not fenced and do not respond; empty if there are none. */
  readonly silence: string;
  /** Warnings of deleted stores and tables whose names are in use again. */
  readonly histories: readonly string[];
  /** The brokers that answer, for the day that this node does not. */
  readonly consoles: readonly ConsoleRow[];
}

export interface ConsoleRow {
  readonly nodeId: number;
  readonly host: string;
  /** Null if it is off, takes a tunnel, or the visitor may not describe the cluster. */
  readonly url: string | null;
}

export interface ClusterView extends Usage {
  /** All counts and the health cover only the topics that the visitor may describe. */
  readonly isPartial: boolean;
  readonly metadataVersion: number | null;
  readonly clusterId: string;
  readonly controllerId: number;
  readonly brokers: readonly BrokerRow[];
  readonly topicCount: number;
  readonly partitionCount: number;
  readonly troubledCount: number;
  /** Partitions that have a problem: those of users first, and then the worst first. */
  readonly troubled: readonly PartitionState[];
  /** Partitions in which writes with acks=all wait. */
  readonly blockedCount: number;
  readonly moves: MovesView;
  readonly rates: Series;
}

/** The partitions that are moving to other brokers, whoever has begun that. */
export interface MovesView extends Progress {
  readonly count: number;
  /** The partitions that the progress lacks, because no leader has answered for them. */
  readonly missing: number;
  /** The first of them. */
  readonly partitions: readonly (PartitionState & Progress)[];
}

export interface BrokerRow {
  readonly nodeId: number;
  readonly address: string;
  readonly rack: string;
  readonly isInService: boolean;
  readonly state: BrokerState;
  readonly version: string | null;
  /** The highest metadata.version that it knows. */
  readonly maxLevel: number | null;
  readonly leaders: number;
  readonly replicas: number;
  readonly outOfSync: number;
}

export interface BrokerView extends BrokerRow {
  /** As in `ClusterView`. */
  readonly isPartial: boolean;
  /** The visitor may not see its disk and traffic. */
  readonly isDenied: boolean;
  /** Why its own figures are missing; empty if they are there. */
  readonly warning: string;
  readonly disk: DiskView | null;
  /** Bytes a second from producers, and to readers. */
  readonly incoming: Series;
  readonly outgoing: Series;
  /** The partitions with problems first, then the largest. `replicas` counts all. */
  readonly partitions: readonly ReplicaRow[];
}

export interface DiskView {
  readonly path: string;
  readonly totalBytes: number | null;
  readonly freeBytes: number | null;
  readonly replicaBytes: number;
}

export interface ReplicaRow extends PartitionState {
  /** On this broker. */
  readonly bytes: number | null;
}

export interface PartitionState extends PartitionDescription {
  readonly topic: string;
  /** The worst one. */
  readonly problem: Ailment | 'waiting' | null;
}

export interface PartitionRow extends PartitionState, Usage {
  readonly startOffset: number | null;
  readonly endOffset: number | null;
}

export interface TopicSummary extends Usage {
  readonly name: string;
  readonly isInternal: boolean;
  readonly partitionCount: number;
  /** The lowest replica count among the topic's partitions. */
  readonly replicationFactor: number;
  readonly problem: Ailment | 'waiting' | null;
}

export interface TopicRow extends TopicSummary {
  /** Null if the visitor may not read the settings. */
  readonly retention: Retention | null;
}

/** A limit is null if there is none. */
export interface Retention {
  readonly ms: number | null;
  readonly bytes: number | null;
  readonly isCompacted: boolean;
}

export interface TopicView extends TopicSummary {
  /** The queues for whose unfinished jobs retention waits. */
  readonly heldBy: readonly string[];
  readonly partitions: readonly PartitionRow[];
  /** Missing unless the topic has tiered storage. */
  readonly tiers?: { readonly remoteBytes: number; readonly problems: readonly string[] };
  readonly rates: Series;
}

export interface ScheduleRow {
  readonly id: string;
  readonly dueMs: number;
  /** Null if the record arrives only once. */
  readonly rule: string | null;
  readonly partition: number;
  readonly key: Payload | null;
  readonly value: Payload | null;
}

export interface Lag {
  readonly lag: number | null;
  /** The partitions that it lacks, because no leader has answered for them. */
  readonly missing: number;
}

export interface GroupRow extends GroupListing, Lag {
  readonly memberCount: number | null;
  readonly topics: readonly string[];
}

export interface GroupView extends GroupDescription, Lag {
  readonly lags: Series;
}

export interface QueueRow {
  readonly name: string;
  readonly topics: readonly string[];
  readonly paused: boolean;
  readonly waiting: number | null;
  readonly running: number | null;
  readonly retrying: number | null;
  readonly dead: number | null;
  /** Whether an obstacle holds up the queue. */
  readonly isHeldUp: boolean;
}

export interface JobRow extends Omit<UnfinishedJob, 'key' | 'value' | 'headers'> {
  readonly key: Payload | null;
  readonly value: Payload | null;
}

export interface RecentJob
  extends Pick<
    JobRow,
    'topic' | 'partition' | 'offset' | 'timestampMs' | 'key' | 'value' | 'stack'
  > {
  readonly state: JobState | 'dead' | 'finished' | 'unknown';
  readonly error: string | null;
}

export interface QueueSchedule extends Pick<ScheduleRow, 'id' | 'dueMs' | 'rule'> {
  readonly topic: string;
  /** The job of its newest tick; null if none was found. */
  readonly last: RecentJob | null;
}

export interface QueueActivity {
  readonly schedules: readonly QueueSchedule[];
  /** The newest first. */
  readonly jobs: readonly RecentJob[];
  readonly warnings: readonly string[];
}

export interface DeadLetterRow extends DeadLetter {
  readonly stack?: string | undefined;
  readonly id: string;
  /** In the topic of the dead letters. */
  readonly place: Place;
  readonly diedAtMs: number;
  readonly key: Payload | null;
  readonly value: Payload | null;
}

export interface TransactionsView extends Pick<TransactionScan, 'coordinated' | 'stray'> {
  readonly oldest: OldestTransaction | null;
  readonly warnings: readonly string[];
}

/** An offset for each partition, by its index. */
export type Offsets = Readonly<Record<string, number>>;

export interface Place {
  readonly partition: number;
  readonly offset: number;
}

export interface MessageQuery {
  readonly topic: string;
  readonly partition?: number | undefined;
  readonly order: 'newest' | 'oldest';
  /** Leaves out the records before this offset or time. */
  readonly from?: { readonly offset: number } | { readonly timestampMs: number } | undefined;
  /** The whole key. */
  readonly key?: string | undefined;
  /** A part of the key, the value or a header. */
  readonly text?: string | undefined;
  /** `PATH=VALUE`: the value is JSON, and has this at a path such as `items.0.sku`. */
  readonly field?: string | undefined;
  /** `cursor` of the page before. */
  readonly cursor?: Offsets | undefined;
  /** `ends` of an earlier page, to get only the records that have arrived since. */
  readonly since?: Offsets | undefined;
}

export interface MessagePage {
  readonly messages: readonly Message[];
  /** How many offsets this page has covered, and how many are left. */
  readonly covered: number;
  readonly remaining: number;
  readonly cursor: Offsets;
  readonly ends: Offsets;
  /** Why partitions are missing. */
  readonly warnings: readonly string[];
}

export interface Message {
  readonly partition: number;
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: Payload | null;
  readonly value: Payload | null;
  /** A page of messages has only the count of the headers. */
  readonly headers: readonly { readonly key: string; readonly value: Payload | null }[];
  readonly headerCount: number;
  readonly deadLetter: DeadLetter | null;
}

/**
 * What the headers of a dead letter say of its job. Any producer can write them, and a number that
 * is none is -1.
 */
export interface DeadLetter {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly attempts: number;
  readonly error: string;
}

/** The beginning of `size` bytes, or all of them. */
export interface Payload {
  readonly base64: string;
  readonly size: number;
}

export type TopicChange =
  | 'createTopic'
  | 'deleteTopic'
  | 'undeleteTopic'
  | 'purgeTopic'
  | 'addPartitions'
  | 'setReplicationFactor'
  | 'setTopicSetting'
  | 'produce';
export type ScheduleChange = 'cancelSchedule';
export type GroupChange = 'resetOffsets' | 'deleteOffsets' | 'deleteGroup';
export type QueueChange = 'pauseQueue' | 'resumeQueue' | 'alterQueue';
export type JobChange = 'retryJob' | 'retryAllJobs' | 'dropJob';
export type DeadLetterChange = 'redrive' | 'redriveChosen' | 'discardChosen' | 'discardAll';
export type TransactionChange = 'abortTransaction' | 'abortHangingTransaction';
export type ClusterChange =
  | 'reassign'
  | 'electPreferred'
  | 'electUnclean'
  | 'recreatePartition'
  | 'setBrokerSetting'
  | 'drainBroker'
  | 'removeBroker'
  | 'replaceBroker'
  | 'addVoter'
  | 'removeVoter'
  | 'transferLeadership'
  | 'upgradeCluster';
export type RebalanceChange = 'rebalance' | 'cancelMoves';
export type AccessChange =
  'createUser' | 'setPassword' | 'deleteUser' | 'grant' | 'revoke' | 'setQuota';
export type ChangeName =
  | TopicChange
  | ScheduleChange
  | GroupChange
  | QueueChange
  | JobChange
  | DeadLetterChange
  | TransactionChange
  | ClusterChange
  | RebalanceChange
  | AccessChange;

export type Cells = readonly (readonly (string | number)[])[];

/** What a change would do. */
export interface Preview {
  readonly summary: string;
  /** What it deletes or weakens. */
  readonly warnings?: readonly string[];
  /** The first row names the columns. */
  readonly table?: Cells;
  /** A second table. */
  readonly details?: Cells;
  /** Set if data may be lost: the name that the operator must type. */
  readonly typed?: string;
}
