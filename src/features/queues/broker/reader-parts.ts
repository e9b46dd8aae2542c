import type { Partition } from '../../../core/replication/partition.ts';
import { keyHashOf } from '../rules/busy-key.ts';
import { type Job, KEYLESS } from '../rules/job-chunks.ts';
import type { PartitionJobs } from '../rules/partition-jobs.ts';
import type { ErasureGate } from './erasure-gate.ts';
import type { GrowthGate } from './growth-gate.ts';
import type { JobRecords } from './job-records.ts';
import type { JobSelector } from './job-selector.ts';
import type { KeyGate } from './key-gate.ts';
import type { PartitionMemory } from './partition-memory.ts';
import type { PartitionOwner } from './queue-deps.ts';
import type { TickScan } from './tick-scan.ts';

/** What a reader tells its partition. */
export interface ReaderEvents {
  /** The jobs have changed, and must be saved. */
  changed(): void;
  /**
   * The log no longer has the records of these jobs, nor a number of records that were not jobs
   * yet.
   */
  deleted(jobs: readonly Job[], count: number): void;
  /** Like `deleted`, but for erased events. */
  erased(jobs: readonly Job[], count: number): void;
  /** The reader has reached a job that was dropped in advance. */
  dropped(job: Job): void;
}

/** What a `JobReader` shares with the parts that walk through the log for it. */
export interface ReaderParts {
  readonly partition: Partition;
  readonly jobs: PartitionJobs;
  readonly records: JobRecords;
  readonly selector: JobSelector;
  readonly gate: ErasureGate;
  readonly growths: GrowthGate;
  readonly keys: KeyGate;
  readonly ticks: TickScan;
  readonly memory: PartitionMemory;
  readonly owner: PartitionOwner;
  readonly events: ReaderEvents;
  /** The offsets of the erase markers that wait for a job of their key. */
  readonly blockedMarkers: Set<number>;
}

export const hashOf = (key: Uint8Array | null): number => (key === null ? KEYLESS : keyHashOf(key));
