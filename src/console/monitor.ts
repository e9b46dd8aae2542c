import type { Admin } from '../client/admin/admin.ts';
import type { TopicDescription } from '../client/admin/admin-calls.ts';
import type { GroupDescription } from '../client/admin/group-admin.ts';
import type { Clock } from '../env/ports.ts';
import { partitionName, type TopicPartition } from '../model/ids.ts';
import type { QueueRow, Usage } from './api.ts';
import { History } from './history.ts';
import { deadOf, isHeldUp } from './obstacles.ts';
import { Samples } from './samples.ts';
import { topicPages } from './topic-pages.ts';
import {
  BRIEFLY,
  type LogExtent,
  lagOf,
  measureLogs,
  orNothing,
  totalOf,
  usageOf,
} from './usage.ts';

/** The name of the whole cluster among the rates; no topic has it. */
export const ALL_TOPICS = '';

/** Keeps what a single call cannot tell: the rates of topics, the lag of groups over time, and the counts of all queues. */
export class Monitor {
  readonly rates: History = new History();
  readonly lags: History = new History();
  readonly groups: Samples<GroupDescription> = new Samples();
  readonly queues: Samples<Omit<QueueRow, 'name' | 'topics'>> = new Samples();
  readonly #admin: Admin;
  readonly #clock: Clock;
  #logs = new Map<string, LogExtent>();
  #logsBefore = new Map<string, LogExtent>();
  #sampledMs = 0;
  #elapsedMs = 0;

  constructor(admin: Admin, clock: Clock) {
    this.#admin = admin;
    this.#clock = clock;
  }

  /** A partition at the last sample. */
  usageOf(place: TopicPartition): Usage {
    const name = partitionName(place);
    const [log, before] = [this.#logs.get(name), this.#logsBefore.get(name)];
    // The end moves back when a topic is recreated.
    const added = log && before ? log.logEndOffset - before.logEndOffset : -1;
    return usageOf(log, added < 0 ? null : (added * 1000) / this.#elapsedMs);
  }

  async sampleTopics(): Promise<void> {
    const topics: TopicDescription[] = [];
    for await (const page of topicPages(this.#admin, BRIEFLY)) topics.push(...page);
    // Samples get the start time: healthy leaders answer at once, even if another one hangs.
    const startMs = this.#clock.monotonicMs();
    const timeMs = this.#clock.wallMs();
    const logs = await measureLogs(this.#admin, topics);
    [this.#logsBefore, this.#logs] = [this.#logs, logs];
    [this.#elapsedMs, this.#sampledMs] = [Math.max(1, startMs - this.#sampledMs), startMs];
    const totals = topics.map(({ name: topic, partitions }) =>
      totalOf(partitions.map(({ partition }) => this.usageOf({ topic, partition }))),
    );
    this.rates.keepOnly(new Set([ALL_TOPICS, ...topics.map(({ name }) => name)]));
    this.rates.add(ALL_TOPICS, timeMs, totalOf(totals).rate);
    for (const [at, { name }] of topics.entries()) this.rates.add(name, timeMs, totals[at]!.rate);
  }

  async sampleGroups(): Promise<void> {
    const { groups, errors } = await this.#admin.listGroups(BRIEFLY);
    const ids = new Set(groups.map(({ groupId }) => groupId));
    // A group keeps its history while its coordinator is away.
    if (errors.length === 0) this.lags.keepOnly(ids);
    await this.groups.take(ids, async (id) => {
      const group = await orNothing(this.#admin.describeGroup(id, BRIEFLY));
      this.lags.add(id, this.#clock.wallMs(), group === undefined ? null : lagOf(group));
      return group;
    });
  }

  async sampleQueues(): Promise<void> {
    const queues = await this.#admin.listQueues(BRIEFLY);
    await this.queues.take(new Set(queues.map(({ name }) => name)), async (name) => {
      const queue = await orNothing(this.#admin.describeQueue(name, BRIEFLY));
      if (queue === undefined) return undefined;
      const { waiting, running, retrying } = queue;
      return { waiting, running, retrying, dead: deadOf(queue), isHeldUp: isHeldUp(queue) };
    });
  }
}
