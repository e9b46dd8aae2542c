import { partitionForKey } from '../../../../base/codec/murmur2.ts';
import { nodeCaller } from '../../../../base/model/caller.ts';
import { ApiError, Errors } from '../../../../base/model/errors.ts';
import {
  EMPTY_SNAPSHOT,
  snapshotHead,
  snapshotTableOf,
} from '../../../../base/model/snapshot-table.ts';
import type { TopicListener } from '../../../../core/broker/topics/topic-listeners.ts';
import type { Log } from '../../../../core/log/log.ts';
import { isEventStore, type TopicImage, topicState } from '../../../../core/metadata/image.ts';
import type { RecordCursor } from '../../../../core/records/record-cursor.ts';
import type { ReplicaManager } from '../../../../core/replication/replica-manager.ts';
import { walkLog } from '../../../queues/broker/record-walk.ts';
import { storesByName } from '../../../queues/rules/origin.ts';
import { type AppendDeps, appendToKeys } from '../append-to-keys.ts';
import { ErasureSchedule, type ErasureScheduleDeps } from './erasure-schedule.ts';
import type { Copy, Erasures, KeyedRecord } from './erasures.ts';

const SUFFIX = snapshotTableOf('');
const APPENDS_AT_A_TIME = 100;

export interface SnapshotEraserDeps extends ErasureScheduleDeps, AppendDeps {
  readonly replicas: Pick<ReplicaManager, 'image' | 'find' | 'partition'>;
  readonly erasures: Erasures;
}

/**
 * Empties the snapshots of erased keys in the tables that this broker leads. The client's `erase`
 * does so at once, but it may die before that, and any producer can write a marker.
 */
export class SnapshotEraser implements TopicListener {
  readonly #deps: SnapshotEraserDeps;
  readonly #schedule: ErasureSchedule;

  constructor(deps: SnapshotEraserDeps) {
    this.#deps = deps;
    this.#schedule = new ErasureSchedule(deps, {
      name: 'snapshots',
      logs: () => [...deps.logs.liveLogs()].filter((log) => this.#isToCheck(log)),
      pass: (log, signal) => this.#pass(log, signal).catch(reasonOf),
    });
  }

  follow(): void {
    this.#schedule.start();
  }

  stop(): void {
    this.#schedule.stop();
  }

  #isToCheck(log: Log): boolean {
    if (log.config.keyIndex !== 'table' || this.#storesOf(log).length === 0) return false;
    const { replicas } = this.#deps;
    const { topic, partition } = log.topicPartition;
    const isRestoring = topicState(replicas.image.topics.get(log.topicId)) === 'restoring';
    return !isRestoring && replicas.partition(topic, partition)?.refusal === null;
  }

  #storesOf({ topicPartition: { topic } }: Log): TopicImage[] {
    if (!topic.endsWith(SUFFIX)) return [];
    const named = storesByName(this.#deps.replicas.image).get(topic.slice(0, -SUFFIX.length));
    return named?.filter(isEventStore) ?? [];
  }

  async #pass(log: Log, signal: AbortSignal): Promise<string | undefined> {
    const { erasures, logs } = this.#deps;
    // A partition of a store that does not answer must not hold up the others.
    const failures = new Map<string, string>();
    const pause = (bytes: number) => logs.cleaner.pace(bytes);
    const reads = walkLog(log, { from: log.logStartOffset, to: log.logEndOffset, pause });
    for await (const { from, walk } of reads) {
      if (signal.aborted) throw new ApiError(Errors.BROKER_STOPPING);
      const copies: Copy[] = [];
      for (const record of walk.records(from)) copies.push(...this.#copiesAt(log, record));
      const bySource = Map.groupBy(copies, ({ origin }) => `${origin.topicId}/${origin.partition}`);
      for (const [source, some] of bySource) {
        if (failures.has(source)) continue;
        try {
          const erased = new Set(await erasures.ofCopies(some));
          const left = some.filter(({ offset }) => erased.has(offset));
          while (left.length > 0)
            await Promise.all(left.splice(0, APPENDS_AT_A_TIME).map((at) => this.#empty(log, at)));
        } catch (error) {
          failures.set(source, reasonOf(error));
        }
      }
    }
    return [...failures.values()][0];
  }

  /**
   * A snapshot counts as a copy of its last event. The store in use ignores one that a restore or a
   * mirror has brought from another store, so any marker of its key erases that one.
   */
  #copiesAt(log: Log, { key, value, offset }: RecordCursor): Copy[] {
    const head = value === null ? undefined : snapshotHead(value);
    if (key === null || head === undefined) return [];
    return this.#storesOf(log).flatMap(({ name, topicId, partitions }) => {
      const isOwn = topicId === head.topicId;
      if (!isOwn && snapshotTableOf(name) !== log.topicPartition.topic) return [];
      const partition = partitionForKey(key, partitions.length);
      const origin = { topic: name, topicId, partition, offset: isOwn ? head.version : -1 };
      return { key: new Uint8Array(key), offset, origin };
    });
  }

  /** Replaces a snapshot with an empty one, unless the key has a newer snapshot. */
  async #empty({ topicPartition, topicId }: Log, { key, offset }: KeyedRecord): Promise<void> {
    const value = Buffer.from(EMPTY_SNAPSHOT);
    const deps = { ...this.#deps, caller: nodeCaller };
    await appendToKeys(deps, {
      ...topicPartition,
      topicId,
      records: [{ key, value, headers: [], offset: 0, timestampMs: 0 }],
      conditions: [{ key, version: offset }],
      id: '',
      correlationId: 0,
      timeoutMs: 0,
    });
  }
}

function reasonOf(error: unknown): string {
  if (!(error instanceof ApiError)) throw error;
  return error.message;
}
