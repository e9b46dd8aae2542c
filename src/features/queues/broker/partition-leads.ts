import { FIXED_BYTES } from '../../../base/model/fixed-costs.ts';
import type { StateHolder } from '../../../base/model/state-budget.ts';
import type { QueuePartition as Description } from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { StateKind } from '../rules/queue-memory.ts';
import type { LedTopic } from './led-topics.ts';
import { describeUnloaded, type LeadEvents, PartitionLead } from './partition-lead.ts';
import type { QueueDeps } from './queue-deps.ts';

const NO_PLACE = 'the broker has no memory for so many queues; delete some, or give it more memory';

/** The partitions of one queue that this broker leads: loading, resting or open. */
export class PartitionLeads {
  readonly #events: LeadEvents;
  readonly #deps: QueueDeps;
  readonly #holder: StateHolder;
  readonly #leads = new Map<Partition, PartitionLead>();
  /** Those that rest with unread records, the longest waiting first. */
  readonly #unread = new Set<PartitionLead>();
  /** Those that have no place even at rest. Each change of the metadata tries them again. */
  #leftOut: Partition[] = [];

  constructor(events: LeadEvents, deps: QueueDeps) {
    this.#events = events;
    this.#deps = deps;
    this.#holder = deps.memory.holder(StateKind.queues);
  }

  get size(): number {
    return this.#leads.size + this.#leftOut.length;
  }

  get loadedCount(): number {
    return this.#leads.values().reduce((sum, { isLoaded }) => sum + Number(isLoaded), 0);
  }

  get(partition: Partition): PartitionLead | undefined {
    return this.#leads.get(partition);
  }

  /**
   * Whether only a change of the queue or its topics needs a `follow`. The start in a copy also
   * depends on its source.
   */
  get isSettled(): boolean {
    return this.#leftOut.length === 0 && !this.#events.queue.copies?.length;
  }

  follow(topics: readonly LedTopic[]): void {
    const led = new Set(topics.flatMap((topic) => topic.led));
    for (const [partition, lead] of this.#leads) {
      if (!led.has(partition) || lead.isOutdated) lead.end();
      if (!lead.isEnded) continue;
      this.#leads.delete(partition);
      this.#unread.delete(lead);
    }
    this.#charge();
    this.#leftOut = [];
    for (const partition of led) {
      if (this.#leads.has(partition)) continue;
      if (!this.#deps.memory.mayLead) this.#leftOut.push(partition);
      else this.#leads.set(partition, new PartitionLead(partition, this.#events, this.#deps));
      this.#charge();
    }
  }

  /** The queue is gone, and leads nothing any more. */
  release(): void {
    this.#deps.memory.budget.heap.release(this.#holder);
  }

  noteUnread(lead: PartitionLead): void {
    this.#unread.add(lead);
  }

  /** Opens the resting partitions that have records. Returns false if some wait for memory. */
  openUnread(): boolean {
    for (const lead of this.#unread) {
      lead.open();
      if (lead.isResting) return false;
      this.#unread.delete(lead);
    }
    return true;
  }

  /** Closes idle partitions while the node has too many open ones. */
  rest(): void {
    for (const lead of this.#leads.values()) {
      if (this.#deps.memory.keepsIdleOpen) return;
      lead.rest();
    }
  }

  /** Describes the partitions one at a time, as each may need to read a batch. */
  async describe(): Promise<Description[]> {
    const described = this.#leftOut.map((partition) => describeUnloaded(partition, NO_PLACE));
    for (const lead of [...this.#leads.values()]) {
      const description = await lead.describe();
      if (description !== undefined && !lead.isEnded) described.push(description);
    }
    return described;
  }

  #charge(): void {
    const bytes = FIXED_BYTES.queue + this.#leads.size * FIXED_BYTES.ledPartition;
    this.#deps.memory.budget.heap.charge(this.#holder, bytes);
  }
}
