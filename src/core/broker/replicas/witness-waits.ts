import { PeriodicTask } from '../../../base/env/periodic-task.ts';
import type { Clock, Timers } from '../../../base/env/ports.ts';
import { type Caller, nodeCaller } from '../../../base/model/caller.ts';
import { ApiError } from '../../../base/model/errors.ts';
import { type NodeId, partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import type { RepairService } from '../../../base/rpc/generated/varve/internal/v1/repair.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { ControllerApi } from '../../controller/api/controller-api.ts';
import type { ElectedLeader, Ranking } from '../../controller/partitions/elect-leaders.ts';
import { canGoOnWithoutWitness } from '../../controller/partitions/give-up-witnesses.ts';
import { Report } from '../../controller/repair/situation.ts';
import { type TopicLogConfig, topicLogSettings } from '../../log/topic-config.ts';
import { liveTopics, type MetadataImage, type TopicImage } from '../../metadata/image.ts';
import { logConfigOf } from '../../replication/dynamic-settings.ts';

const LOOK_MS = 5_000;
/** The most partitions of one request to the controller. */
const AT_A_TIME = 1_000;

export interface WitnessWaitDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly background: Background;
  readonly controller: Pick<ControllerApi, 'electLeaders'>;
  readonly topicDefaults: TopicLogConfig;
  readonly reports: { at(nodeId: NodeId): RepairService };
  readonly ending: AbortSignal;
  image(): MetadataImage;
  /** Whether this node is the active controller. */
  isActive(): boolean;
}

interface Suspect extends TopicPartition {
  readonly image: TopicImage;
}

/** Ends the wait of elected leaders for witnesses that are away: on request, or by `witness.wait.ms`. */
export class WitnessWaits {
  readonly #deps: WitnessWaitDeps;
  /** Since when this node, as the active controller, has seen each partition wait. */
  #sinceMs = new Map<string, number>();

  constructor(deps: WitnessWaitDeps) {
    this.#deps = deps;
  }

  start(): void {
    const options = {
      name: 'end waits for witnesses',
      intervalMs: LOOK_MS,
      signal: this.#deps.ending,
    };
    new PeriodicTask(this.#deps, { ...options, run: () => this.#endOverdue() }).start();
  }

  /** @param partitions if empty, all that wait */
  async end(partitions: readonly TopicPartition[], caller: Caller): Promise<ElectedLeader[]> {
    const image = this.#deps.image();
    const named = new Set(partitions.map(partitionName));
    const suspects = suspectsIn(liveTopics(image)).filter(
      (each) => named.size === 0 || named.has(partitionName(each)),
    );
    const { waiting, failure } = await this.#waiting(suspects, image);
    if (failure !== undefined) throw failure;
    return await this.#elect(named.size === 0 ? waiting : partitions, waiting, caller);
  }

  async #endOverdue(): Promise<void> {
    const { clock, logger, topicDefaults, ending: signal } = this.#deps;
    const image = this.#deps.image();
    const topics = this.#deps.isActive() ? liveTopics(image) : [];
    const limitOf = (configs: TopicImage['configs']): number =>
      logConfigOf(image, configs, topicDefaults).config.witnessWaitMs;
    const usual = limitOf(new Map());
    const { key } = topicLogSettings.witnessWaitMs;
    const limits = new Map(
      topics.map(({ name, configs }) => [name, configs.has(key) ? limitOf(configs) : usual]),
    );
    const suspects = suspectsIn(topics.filter(({ name }) => limits.get(name)! >= 0)).filter(
      (each) => canGoOnWithoutWitness(image, each.image.partitions[each.partition]!),
    );
    const { waiting } = await this.#waiting(suspects, image);
    const [before, nowMs] = [this.#sinceMs, clock.monotonicMs()];
    this.#sinceMs = new Map(
      waiting.map(partitionName).map((name) => [name, before.get(name) ?? nowMs]),
    );
    const due = waiting.filter(
      (each) => nowMs - this.#sinceMs.get(partitionName(each))! >= limits.get(each.topic)!,
    );
    try {
      for (const { leader, error, ...partition } of await this.#elect(due, due, {
        ...nodeCaller,
        signal,
      }))
        if (error === undefined)
          logger.warn(
            { partition: partitionName(partition), leader },
            'a leader goes on without its witness (witness.wait.ms)',
          );
    } catch (err) {
      if (!(err instanceof ApiError)) throw err;
      logger.warn({ err }, 'a wait for a witness could not be ended');
    }
  }

  /** Asks the leaders, as only they know. */
  async #waiting(suspects: readonly Suspect[], { position }: MetadataImage) {
    const waiting: Ranking[] = [];
    let failure: ApiError | undefined;
    const byLeader = Map.groupBy(
      suspects,
      ({ image, partition }) => image.partitions[partition]!.leader!,
    );
    const ask = async ([leader, led]: [NodeId, Suspect[]]): Promise<void> => {
      try {
        const report = new Report(await this.#deps.reports.at(leader).reportReplicas({ position }));
        for (const { topic, partition, image } of led) {
          const waitingEpoch = image.partitions[partition]!.partitionEpoch;
          if (report.of(image.topicId, partition)?.isWaiting)
            waiting.push({ topic, partition, replicas: [leader], waitingEpoch });
        }
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        failure = error;
      }
    };
    await Promise.all([...byLeader].map(ask));
    return { waiting, failure };
  }

  async #elect(asked: readonly TopicPartition[], waiting: readonly Ranking[], caller: Caller) {
    const byName = new Map(waiting.map((each) => [partitionName(each), each]));
    const elected: ElectedLeader[] = [];
    for (let at = 0; at < asked.length; at += AT_A_TIME) {
      const partitions = asked.slice(at, at + AT_A_TIME);
      const rankings = partitions.flatMap((each) => byName.get(partitionName(each)) ?? []);
      const request = { partitions, rankings, isUnclean: false, withoutWitness: true };
      elected.push(...(await this.#deps.controller.electLeaders(request, caller)));
    }
    return elected;
  }
}

/** A leader that has returned from a crash is alone in sync. */
const suspectsIn = (topics: readonly TopicImage[]): Suspect[] =>
  topics.flatMap((image) =>
    image.partitions.flatMap(({ leader, isr, replicas }, partition) =>
      leader !== null && isr.length === 1 && replicas.length > 1
        ? { topic: image.name, partition, image }
        : [],
    ),
  );
