import type { Semaphore } from '../../../base/env/concurrency.ts';
import type { Clock, Random, Timers } from '../../../base/env/ports.ts';
import type { NodeId, TopicId } from '../../../base/model/ids.ts';
import type { QueueStateService } from '../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { ReadGates } from '../../../core/log/read/read-gates.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';
import type { ReplicaManager } from '../../../core/replication/replica-manager.ts';
import type { Erasures } from '../../event-stores/broker/erasures/erasures.ts';
import type { QueueMemory } from '../rules/queue-memory.ts';
import type { GrowthAnswers } from './growth-answers.ts';
import type { LoadLine } from './load-line.ts';
import type { QueueMeters } from './queue-meters.ts';

/** Where the events end that a queue knows from another store. Undefined if there are none. */
export type CopiedEnd = number | 'copying' | undefined;

/** What a partition needs of the queue that it belongs to. */
export interface PartitionOwner {
  readonly queue: QueueImage;
  readonly copiedEnd: CopiedEnd;
  /** Whether the previous leader may still hand out jobs. See `LeaderGate`. */
  overlapsPrevious(): boolean;
  /** Aborts when the leadership ends. */
  readonly signal: AbortSignal;
  /** The partition may have something new to hand out. */
  wake(): void;
  /** A worker has given a job back without beginning it. */
  released(): void;
  /** The partition lacks memory, which other holders free without telling the queue. */
  awaitMemory(): void;
  /** Tracks work of the partition. If it fails, the partition is loaded again. */
  run(work: Promise<void>): void;
}

/** What a queue works with. */
export interface QueueDeps {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly background: Background;
  readonly meters: QueueMeters;
  readonly replicas: Pick<ReplicaManager, 'image' | 'partition'>;
  readonly memory: QueueMemory;
  readonly loads: LoadLine;
  readonly growthAnswers: GrowthAnswers;
  /** Of all queues of the node: their reads of the disk, and their copies to dead letters. */
  readonly reads: ReadGates;
  readonly copies: Semaphore;
  readonly erasures: Pick<Erasures, 'ofCopies' | 'ofEvents'>;
  /** The wall clock for due times. It leaves out jumps that are soon taken back. */
  nowMs(): number;
  holdsRetention(queue: string, topic: string): boolean;
  /**
   * Calls `ErasureGate.recall` wherever else the queue may read the events of the store `marked`:
   * in dead letters, and in the store that it was copied from. Rejects with `ApiError`.
   */
  recallCopies(queue: QueueImage, marked: TopicId, keyHashes: readonly number[]): Promise<number[]>;
  /** The broker that stores the state of a queue. Rejects with `ApiError`. */
  coordinatorOf(queueId: number): Promise<QueueStateService>;
  /**
   * Appends a batch to the partition that `spread` chooses, and waits for its replicas. Rejects
   * with `ApiError`.
   */
  appendDeadLetters(topic: string, spread: number, records: Uint8Array): Promise<void>;
}
