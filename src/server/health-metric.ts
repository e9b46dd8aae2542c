import { withTimeout } from '../base/env/abortable.ts';
import type { Clock, Timers } from '../base/env/ports.ts';
import { type Problem, problemKinds } from '../base/model/problems.ts';
import type { Logger } from '../base/telemetry/logger.ts';
import type { Family, Gauge, Metrics } from '../base/telemetry/metrics.ts';

/** A check calls every broker, and scrapes need no login. */
const MIN_PAUSE_MS = 10_000;
/** The result of a slower check goes out with the next scrape. */
const SCRAPE_WAIT_MS = 1_000;

type Labels = Pick<Problem, 'kind' | 'severity'>;

const KNOWN: readonly Labels[] = Object.entries(problemKinds).map(([kind, severity]) => ({
  kind,
  severity,
}));

export interface HealthMetricDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly metrics: Metrics;
  readonly logger: Logger;
  /** Whether this node speaks for the cluster. If all did, the calls would grow quadratically. */
  isReporter(): boolean;
  check(): Promise<readonly Problem[]>;
}

/** Counts the problems of `checkHealth` by kind. A node that nobody scrapes checks nothing. */
export class HealthMetric {
  readonly #dependencies: HealthMetricDependencies;
  readonly #family: Family<Gauge>;
  #shown: readonly Labels[] = [];
  /** Infinite during a check. */
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: HealthMetricDependencies) {
    this.#dependencies = dependencies;
    this.#family = dependencies.metrics.gauge(
      'varve_cluster_problems',
      'Problems that "varve cluster health" lists. On the active controller, and on nodes that know none.',
      ['kind', 'severity'],
    );
  }

  /** Call it before each scrape. Never rejects. */
  async refresh(): Promise<void> {
    const { clock, timers, isReporter } = this.#dependencies;
    if (!isReporter()) return this.#clear();
    if (clock.monotonicMs() < this.#dueMs) return;
    await withTimeout(SCRAPE_WAIT_MS, timers, () => this.#check(), undefined);
  }

  async #check(): Promise<void> {
    const { clock, logger, check } = this.#dependencies;
    this.#dueMs = Number.POSITIVE_INFINITY;
    const found = await check().catch((err: unknown): Labels[] => {
      logger.warn({ err }, 'the health of the cluster could not be checked');
      return [{ kind: 'not-checked', severity: 'warning' }];
    });
    this.#dueMs = clock.monotonicMs() + MIN_PAUSE_MS;
    this.#clear();
    this.#shown = [...KNOWN, ...found];
    for (const { kind, severity } of KNOWN) this.#family.labels(kind, severity).set(0);
    for (const { kind, severity } of found) this.#family.labels(kind, severity).add(1);
  }

  #clear(): void {
    for (const { kind, severity } of this.#shown) this.#family.remove(kind, severity);
    this.#shown = [];
  }
}
