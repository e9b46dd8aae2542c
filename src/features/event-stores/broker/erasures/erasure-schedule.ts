import { PeriodicTask } from '../../../../base/env/periodic-task.ts';
import type { Clock, Timers } from '../../../../base/env/ports.ts';
import { partitionName } from '../../../../base/model/ids.ts';
import type { Background } from '../../../../base/telemetry/background.ts';
import type { Logger } from '../../../../base/telemetry/logger.ts';
import type { Log } from '../../../../core/log/log.ts';
import type { LogDirectory } from '../../../../core/log/log-directory.ts';
import type { TopicLogConfig } from '../../../../core/log/topic-config.ts';
import { logConfigOf } from '../../../../core/replication/dynamic-settings.ts';
import type { ReplicaManager } from '../../../../core/replication/replica-manager.ts';
import { storesByName } from '../../../queues/rules/origin.ts';

const LONGEST_PERIOD_MS = 12 * 3_600_000;
/** A pass that has failed is repeated ever more rarely, but at least this often. */
const LONGEST_RETRY_MS = 300_000;
const WARN_AFTER_MS = 60_000;

/** A success has its time by the wall clock, and a failure by the monotonic one. */
type Attempt =
  { readonly beganMs: number } | { readonly failingSinceMs: number; readonly retryMs: number };

export interface ErasureScheduleDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly background: Background;
  readonly topicDefaults: TopicLogConfig;
  readonly logs: Pick<LogDirectory, 'log' | 'logs' | 'liveLogs' | 'cleaner'>;
  readonly replicas: Pick<ReplicaManager, 'image'>;
}

interface ErasureWork {
  /** What the logs hold, for messages. */
  readonly name: string;
  logs(): Log[];
  /** Says why, if something erased may be left. */
  pass(log: Log, signal: AbortSignal): Promise<string | undefined>;
  /** Whether a log needs another pass within the period, although its last one has succeeded. */
  isDueEarly?(log: Log): boolean;
}

/** Gives each log a pass in every period, one log at a time, and repeats a pass that has failed. */
export class ErasureSchedule {
  readonly #deps: ErasureScheduleDeps;
  readonly #work: ErasureWork;
  readonly #stopping = new AbortController();
  #attempts = new WeakMap<Log, Attempt>();
  #task: PeriodicTask | undefined;
  #checking: Promise<void> | undefined;

  constructor(deps: ErasureScheduleDeps, work: ErasureWork) {
    this.#deps = deps;
    this.#work = work;
  }

  start(): void {
    this.#task ??= new PeriodicTask(this.#deps, {
      name: `erase ${this.#work.name}`,
      intervalMs: this.#deps.logs.cleaner.backoffMs,
      run: () => {
        this.beginCheck();
        return Promise.allSettled([this.#checking]);
      },
      firesOnSkip: true,
      signal: this.#stopping.signal,
    }).start();
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Makes all logs due. */
  hasten(): void {
    this.#attempts = new WeakMap();
  }

  beginCheck(): void {
    if (this.#checking !== undefined) return;
    this.#checking = this.#check().finally(() => {
      this.#checking = undefined;
    });
    this.#deps.background(`erase ${this.#work.name}`, this.#checking);
  }

  async #check(): Promise<void> {
    let periodMs: number | undefined;
    for (const log of this.#work.logs()) {
      periodMs ??= this.#periodMs();
      if (this.#isDue(log, periodMs)) await this.#pass(log);
    }
  }

  #isDue(log: Log, periodMs: number): boolean {
    const { clock } = this.#deps;
    const last = this.#attempts.get(log);
    if (last === undefined) return true;
    if ('retryMs' in last) return clock.monotonicMs() >= last.retryMs;
    if (this.#work.isDueEarly?.(log)) return true;
    // The clock may have jumped back.
    return Math.abs(clock.wallMs() - last.beganMs) >= periodMs;
  }

  /** Half the shortest time within which a store promises to erase. */
  #periodMs(): number {
    const { replicas, topicDefaults } = this.#deps;
    return [...storesByName(replicas.image).values()].flat().reduce((ms, { configs }) => {
      const { config } = logConfigOf(replicas.image, configs, topicDefaults);
      return Math.min(ms, (config.maxCompactionLagMs + config.minCompactionLagMs) / 2);
    }, LONGEST_PERIOD_MS);
  }

  async #pass(log: Log): Promise<void> {
    const { clock, logger } = this.#deps;
    // An event that comes during the pass replaces the map, and so makes the log due again.
    const attempts = this.#attempts;
    const beganMs = clock.wallMs();
    const reason = await this.#work.pass(log, this.#stopping.signal);
    if (reason === undefined) return void attempts.set(log, { beganMs });
    const nowMs = clock.monotonicMs();
    const last = attempts.get(log);
    const failingSinceMs = last && 'retryMs' in last ? last.failingSinceMs : nowMs;
    const retryMs = nowMs + Math.min((nowMs - failingSinceMs) / 4, LONGEST_RETRY_MS);
    attempts.set(log, { failingSinceMs, retryMs });
    if (nowMs - failingSinceMs < WARN_AFTER_MS) return;
    logger.warn(
      { partition: partitionName(log.topicPartition), reason },
      `${this.#work.name} may still have erased events`,
    );
  }
}
