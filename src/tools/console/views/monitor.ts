import type { Clock } from '../../../base/env/ports.ts';
import { partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import { BRIEFLY, orNothing } from '../../../client/admin/briefly.ts';
import { type LogExtent, measureLogs } from '../../../client/admin/measure-logs.ts';
import { topicPages } from '../../../client/admin/topic-pages.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { GroupDescription } from '../../../client/api/admin-groups.ts';
import type { TopicDescription } from '../../../client/api/admin-topics.ts';
import type { QueueRow, Usage } from '../api.ts';
import { History } from './history.ts';
import { deadOf, isHeldUp } from './obstacles.ts';
import { Samples } from './samples.ts';
import { lagOf, totalOf, usageOf } from './usage.ts';

/** The name of the whole cluster among the rates; no topic has it. */
export const ALL_TOPICS = '';

interface Traffic {
  readonly producedBytes: number;
  readonly fetchedBytes: number;
  readonly atMs: number;
}

/**
 * Keeps what a single call cannot tell: the rates of topics and brokers, the lag of groups over
 * time, and the counts of all queues.
 */
export class Monitor {
  readonly rates: History = new History();
  /** Bytes a second, by the id of the broker. */
  readonly incoming: History = new History();
  readonly outgoing: History = new History();
  readonly lags: History = new History();
  readonly groups: Samples<GroupDescription> = new Samples();
  readonly queues: Samples<Omit<QueueRow, 'name' | 'topics' | 'paused'>> = new Samples();
  /** By the id of the broker, as it has last said. */
  readonly consoleUrls: Map<number, string | undefined> = new Map();
  readonly #admin: Admin;
  readonly #clock: Clock;
  #logs = new Map<string, LogExtent>();
  #logsBefore = new Map<string, LogExtent>();
  /** The partitions of the last sample. A newer one is not missing: it has not been asked for. */
  #asked = new Set<string>();
  #traffic = new Map<number, Traffic | undefined>();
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
    const usage = usageOf(log, added < 0 ? null : (added * 1000) / this.#elapsedMs);
    return this.#asked.has(name) ? usage : { ...usage, missing: 0 };
  }

  async sampleTopics(): Promise<void> {
    const topics: TopicDescription[] = [];
    for await (const page of topicPages(this.#admin, BRIEFLY)) topics.push(...page);
    // Samples get the start time: healthy leaders answer at once, even if another one hangs.
    const startMs = this.#clock.monotonicMs();
    const timeMs = this.#clock.wallMs();
    const places = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, leaderId }) => ({ topic, partition, leaderId })),
    );
    const logs = await measureLogs(this.#admin, places);
    [this.#logsBefore, this.#logs] = [this.#logs, logs];
    this.#asked = new Set(places.map(partitionName));
    [this.#elapsedMs, this.#sampledMs] = [Math.max(1, startMs - this.#sampledMs), startMs];
    const totals = topics.map(({ name: topic, partitions }) =>
      totalOf(partitions.map(({ partition }) => this.usageOf({ topic, partition }))),
    );
    this.rates.keepOnly(new Set([ALL_TOPICS, ...topics.map(({ name }) => name)]));
    this.rates.add(ALL_TOPICS, timeMs, totalOf(totals).rate);
    for (const [at, { name }] of topics.entries()) this.rates.add(name, timeMs, totals[at]!.rate);
  }

  async sampleBrokers(): Promise<void> {
    const { brokers, fencedBrokers } = await this.#admin.describeCluster(BRIEFLY);
    const ids = [...brokers, ...fencedBrokers].map(({ nodeId }) => nodeId);
    const [atMs, timeMs] = [this.#clock.monotonicMs(), this.#clock.wallMs()];
    const sample = async ({ nodeId }: { readonly nodeId: number }) => {
      const found = await orNothing(this.#admin.describeBroker(nodeId, BRIEFLY));
      if (found !== undefined) this.consoleUrls.set(nodeId, found.consoleUrl);
      return [nodeId, found && { ...found, atMs }] as const;
    };
    const earlier = this.#traffic;
    this.#traffic = new Map(await Promise.all(brokers.map(sample)));
    for (const [history, name] of [
      [this.incoming, 'producedBytes'],
      [this.outgoing, 'fetchedBytes'],
    ] as const) {
      history.keepOnly(new Set(ids.map(String)));
      for (const id of ids) {
        const [before, now] = [earlier.get(id), this.#traffic.get(id)];
        // The counters begin anew when a broker restarts.
        const added = before && now ? now[name] - before[name] : -1;
        history.add(
          `${id}`,
          timeMs,
          added < 0 ? null : (added * 1000) / Math.max(1, atMs - before!.atMs),
        );
      }
    }
  }

  async sampleGroups(): Promise<void> {
    const { groups, errors } = await this.#admin.listGroups(BRIEFLY);
    const ids = new Set(groups.map(({ groupId }) => groupId));
    // A group keeps its history while its coordinator is away.
    if (errors.length === 0) this.lags.keepOnly(ids);
    await this.groups.take(ids, async (id) => {
      const group = await orNothing(this.#admin.describeGroup(id, BRIEFLY));
      const { lag = null, missing = 0 } = group === undefined ? {} : lagOf(group);
      // A part of the lag would look as if the group had caught up.
      this.lags.add(id, this.#clock.wallMs(), missing > 0 ? null : lag);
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
