import type { ScheduleEntry } from '../../../base/rpc/generated/varve/v1/schedule.ts';
import { visitRecords } from '../../../core/coordinator/partition-log.ts';
import { SCHEDULED_TOPIC } from '../../../core/metadata/image.ts';
import type { BatchView } from '../../../core/records/batch-view.ts';
import { LiveRecords } from '../../schedules/rules/live-records.ts';
import {
  decodeOutbox,
  isOutboxKey,
  isRepeating,
  placeOf,
  presentTargetIn,
  type StoredRecord,
  targetIn,
  textOf,
  tickIn,
} from '../../schedules/rules/stored-records.ts';
import type { BackupDeps } from '../create.ts';
import { BackupError, NotKeptError } from '../errors.ts';
import { Deliveries } from './deliveries.ts';
import { batchesOf, type History, historiesOf, historyOf } from './history.ts';
import { isKeyOf, outboxEntries, waitingEntry } from './schedule-entries.ts';
import { partitionAt } from './select-time.ts';
import { type SelectedTopic, type Selection, topicNamed, topicWithId } from './selection.ts';

/** A partition of `__scheduled`, and where it ended at the time of the restore. */
interface Shard {
  readonly history: History;
  readonly end: number;
  /** Changes whose time puts them on the other side of the end. */
  readonly misplaced: number;
}

/** What rounds past the end of a shard have delivered before the ends of their targets. */
interface Later {
  /** By key: the targets of the round that has deleted it. */
  readonly delivered: ReadonlyMap<string, ReadonlySet<string>>;
  /** By key: the tick with which a repeating entry goes on. */
  readonly nextTicks: ReadonlyMap<string, number>;
}

type Visit = (topic: SelectedTopic, entries: readonly ScheduleEntry[]) => Promise<void>;

/** The scheduled records that waited for the selected topics, and are not among their records. */
export class WaitingRecords {
  readonly #deps: BackupDeps;
  readonly #selection: Selection;
  readonly #untilMs: number | undefined;
  readonly #byId: ReadonlyMap<string, SelectedTopic>;
  readonly #deliveries = new Map<History, Deliveries>();

  constructor(deps: BackupDeps, selection: Selection, untilMs: number | undefined) {
    this.#deps = deps;
    this.#selection = selection;
    this.#untilMs = untilMs;
    this.#byId = new Map(selection.topics.map((topic) => [topic.backup.topicId, topic]));
  }

  /** Returns of how many records the backups cannot tell how they stood at that time. */
  async visit(visit: Visit): Promise<number> {
    let uncertain = 0;
    for await (const shard of this.#shards()) {
      const later = await this.#readLater(shard);
      await this.#visitShard(shard, later, visit);
      uncertain += later.uncertain + shard.misplaced;
    }
    return uncertain;
  }

  async *#shards(): AsyncIterable<Shard> {
    const { manifest, around } = this.#selection;
    const untilMs = this.#untilMs;
    const topic = topicNamed(around?.after ?? manifest, SCHEDULED_TOPIC);
    for (const [index, newest] of historiesOf(topic).entries()) {
      if (untilMs === undefined) {
        yield { history: newest, end: newest.end, misplaced: 0 };
        continue;
      }
      const before = historyOf(topicWithId(around?.before, topic!.topicId), index);
      const near = { before, after: around?.after && newest };
      const { history, end } = await partitionAt(this.#deps.archive, newest, near, { untilMs });
      yield { history, end: end.offset, misplaced: end.laterKept + end.earlierLeftOut };
    }
  }

  /**
   * The clocks of a shard and its target differ, so a later round may have delivered before the
   * target's end. One batch has the outboxes of a round and the tombstones of their entries.
   */
  async #readLater({ history, end }: Shard) {
    const delivered = new Map<string, Set<string>>();
    const nextTicks = new Map<string, number>();
    let [ids, outboxes] = [0, 0];
    for await (const batches of batchesOf(this.#deps.archive, history, end)) {
      for (const records of batches.map(recordsIn)) {
        const targets = new Set<string>();
        for (const { key, value, offset } of records) {
          // Compaction has removed what this key stood for before.
          const isCompacted = offset < history.compactedTo;
          if (isCompacted && isKeyOf(this.#selection.topics[0]!.backup, key)) ids++;
          if (!isOutboxKey(key)) continue;
          const target = textOf(key, 1);
          if (isCompacted && this.#byId.has(placeOf(target).topicId)) outboxes++;
          if (value === null) continue;
          if (await this.#deliveriesTo(target)?.isBefore(decodeOutbox(value))) targets.add(target);
        }
        for (const { key, value } of targets.size > 0 ? records : []) {
          if (isOutboxKey(key)) continue;
          if (value === null) delivered.set(textOf(key), targets);
          else if (isRepeating(value) && targets.has(targetIn(value)))
            nextTicks.set(textOf(key), tickIn(value));
        }
      }
    }
    // A record that was on its way at that time has left only the key of its outbox.
    return { delivered, nextTicks, uncertain: Math.max(ids, outboxes) };
  }

  async #visitShard(shard: Shard, { delivered, nextTicks }: Later, visit: Visit): Promise<void> {
    const live = await this.#liveIn(shard);
    for await (const records of this.#recordsOf(shard)) {
      const found = new Map<SelectedTopic, ScheduleEntry[]>();
      for (const { key, value, offset } of records) {
        if (value === null) continue;
        const [isOutbox, isLive] = [isOutboxKey(key), live.has(key, offset)];
        if (!isOutbox && !isLive) continue;
        const target = isOutbox ? textOf(key, 1) : targetIn(value);
        const topic = this.#byId.get(placeOf(target).topicId);
        if (topic === undefined) continue;
        const targets = delivered.get(textOf(key));
        if (targets?.has(target) || targets?.has(presentTargetIn(value, topic.histories.length)))
          continue;
        const entries = isOutbox
          ? await this.#undelivered(target, value, isLive)
          : [waitingEntry(topic.backup, key, value, nextTicks.get(textOf(key)))];
        if (!found.has(topic)) found.set(topic, []);
        for (const entry of entries) found.get(topic)!.push(entry);
      }
      for (const [topic, entries] of found) await visit(topic, entries);
    }
  }

  /** An outbox stays in its shard for a moment after its batch has arrived. */
  async #undelivered(target: string, value: Uint8Array, isLive: boolean): Promise<ScheduleEntry[]> {
    const outbox = decodeOutbox(value);
    const deliveries = this.#deliveriesTo(target)!;
    const unlessNotKept = (error: unknown): false => {
      if (!(error instanceof NotKeptError)) throw error;
      this.#deps.cluster.warnOnce(
        'scheduled records that were being delivered at the moment of the backup may arrive twice',
      );
      return false;
    };
    const isMissing = isLive
      ? !(await deliveries.isBefore(outbox).catch(unlessNotKept))
      : await deliveries.isBehind(outbox);
    return isMissing ? outboxEntries(outbox, target) : [];
  }

  async #liveIn(shard: Shard): Promise<LiveRecords> {
    const { random } = this.#deps.cluster.env;
    const live = new LiveRecords([random.uint32(), random.uint32()]);
    for await (const records of this.#recordsOf(shard))
      for (const { key, value, offset } of records) live.apply(key, value, offset);
    if (live.unreadable === 0) return live;
    throw new BackupError('the backup has scheduled records that take a newer version of varve');
  }

  async *#recordsOf({ history, end }: Shard): AsyncIterable<PlacedRecord[]> {
    for await (const batches of batchesOf(this.#deps.archive, history, history.start, end))
      yield batches.flatMap(recordsIn);
  }

  #deliveriesTo(target: string): Deliveries | undefined {
    const { topicId, partition } = placeOf(target);
    const topic = this.#byId.get(topicId);
    if (topic === undefined) return undefined;
    const history = topic.histories[partition]!;
    if (!this.#deliveries.has(history))
      this.#deliveries.set(
        history,
        new Deliveries(this.#deps.archive, history, topic.limits[partition]!.end),
      );
    return this.#deliveries.get(history);
  }
}

type PlacedRecord = StoredRecord & { readonly offset: number };

function recordsIn(batch: BatchView): PlacedRecord[] {
  const records: PlacedRecord[] = [];
  visitRecords(batch.bytes, ({ key, value }, offset) => records.push({ key, value, offset }));
  return records;
}
