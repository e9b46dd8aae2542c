import { nextTurn } from '../../../base/env/abortable.ts';
import { ApiError } from '../../../base/model/errors.ts';
import type { QueueFilter } from '../../../base/model/queue-filter.ts';
import { MAX_HEADERS } from '../../../base/rpc/api/message-limits.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { type HeaderRecord, NewestTicks, type Tick, tickOf } from '../rules/newest-ticks.ts';
import type { PartitionJobs } from '../rules/partition-jobs.ts';
import type { JobRecords } from './job-records.ts';
import type { JobSelector } from './job-selector.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';

/** A scan counts as complete for so long, as it would never catch up with a busy log. */
const VALID_MS = 250;
const RECORDS_PER_TURN = 2_000;

/** After `scanning` the queue is woken. */
export type TickVerdict = 'run' | 'missed' | 'scanning';

interface Source {
  readonly jobs: PartitionJobs;
  readonly records: JobRecords;
  readonly selector: JobSelector;
}

/** Reads ahead of a tick with `missed: 'latest'`, to find out whether a newer one waits. */
export class TickScan {
  readonly #partition: Partition;
  readonly #source: Source;
  readonly #owner: PartitionOwner;
  readonly #deps: QueueDeps;
  /** What the offsets from `from` to before `to` have, for this filter. */
  #seen: Seen | undefined;
  #isScanning = false;

  constructor(partition: Partition, source: Source, owner: PartitionOwner, deps: QueueDeps) {
    this.#partition = partition;
    this.#source = source;
    this.#owner = owner;
    this.#deps = deps;
  }

  /** Hot path: called for each job. */
  verdictOn(record: HeaderRecord, headerCount: number): TickVerdict {
    const tick = this.#tickOf(record, headerCount);
    if (tick === undefined) return 'run';
    const { filter } = this.#owner.queue;
    const next = tick.offset + 1;
    const end = this.#partition.readableEnd('read_committed');
    const seen = this.#seen?.filter === filter ? this.#seen : undefined;
    if (seen?.ticks.replaces(tick)) return 'missed';
    if (next >= end) return 'run';
    if (this.#isScanning) return 'scanning';
    const isCovered = seen !== undefined && seen.from <= next && next <= seen.to;
    if (isCovered && (seen.to >= end || this.#deps.clock.monotonicMs() < seen.validUntilMs))
      return 'run';
    this.#seen = isCovered
      ? seen
      : { filter, ticks: new NewestTicks(), from: next, to: next, validUntilMs: 0 };
    this.#owner.run(this.#scan(this.#seen, end));
    return 'scanning';
  }

  #tickOf(record: HeaderRecord, headerCount: number): Tick | undefined {
    if (headerCount < 3 || headerCount > MAX_HEADERS) return undefined;
    return tickOf(record, this.#partition.topicId);
  }

  async #scan(seen: Seen, end: number): Promise<void> {
    this.#isScanning = true;
    seen.ticks.forgetBefore(this.#source.jobs.startOffset);
    try {
      while (seen.to < end && !this.#owner.signal.aborted) await this.#readNext(seen);
    } catch (err) {
      if (!(err instanceof ApiError)) throw err;
      // The jobs before unreadable records must still run. The reader reports those when it gets there.
      seen.to = end;
    }
    this.#isScanning = false;
    seen.validUntilMs = this.#deps.clock.monotonicMs() + VALID_MS;
    this.#owner.wake();
  }

  async #readNext(seen: Seen): Promise<void> {
    const walk = await this.#source.records.walkCommitted(seen.to);
    let count = 0;
    for (const cursor of walk.records(seen.to)) {
      if (count++ % RECORDS_PER_TURN === 0) await nextTurn(this.#deps.timers);
      const tick = this.#tickOf(cursor, cursor.headerCount);
      if (tick === undefined || !this.#source.selector.isJob(cursor)) continue;
      seen.ticks.add(tick);
      this.#owner.wake();
    }
    seen.to = walk.nextOffset;
  }
}

interface Seen {
  readonly filter: QueueFilter;
  readonly ticks: NewestTicks;
  readonly from: number;
  to: number;
  validUntilMs: number;
}
