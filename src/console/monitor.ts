import type { Admin } from '../client/admin/admin.ts';
import type { TopicDescription } from '../client/admin/admin-calls.ts';
import type { GroupDescription } from '../client/admin/group-admin.ts';
import type { Clock } from '../env/ports.ts';
import { mapLimited } from '../env/serial-lane.ts';
import { partitionName, type TopicPartition } from '../model/ids.ts';
import type { Usage } from './api.ts';
import { History } from './history.ts';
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
/** A group costs several calls, so more groups than these take turns. */
const GROUPS_PER_SAMPLE = 50;
const GROUPS_AT_A_TIME = 8;

/** Keeps what a single call cannot tell: the rates of topics, and the lag of groups over time. */
export class Monitor {
  readonly rates: History = new History();
  readonly lags: History = new History();
  readonly #admin: Admin;
  readonly #clock: Clock;
  #logs = new Map<string, LogExtent>();
  #logsBefore = new Map<string, LogExtent>();
  #sampledMs = 0;
  #elapsedMs = 0;
  /** In the order in which they were sampled. */
  readonly #groups = new Map<string, GroupDescription | undefined>();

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

  /** A group at its last sample. */
  groupOf(groupId: string): GroupDescription | undefined {
    return this.#groups.get(groupId);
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
    for (const id of this.#groups.keys()) if (!ids.has(id)) this.#groups.delete(id);
    const unseen = [...ids].filter((id) => !this.#groups.has(id));
    const due = [...unseen, ...this.#groups.keys()].slice(0, GROUPS_PER_SAMPLE);
    await mapLimited(due, GROUPS_AT_A_TIME, async (id) => {
      const group = await orNothing(this.#admin.describeGroup(id, BRIEFLY));
      this.#groups.delete(id);
      this.#groups.set(id, group);
      this.lags.add(id, this.#clock.wallMs(), group === undefined ? null : lagOf(group));
    });
  }
}
