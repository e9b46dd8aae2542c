import type {
  Counter,
  Family,
  Gauge,
  Histogram,
  Metrics,
} from '../../../base/telemetry/metrics.ts';
import type { GroupLag } from './group-lag.ts';

/**
 * There may be very many groups, so only the lag has their names as labels, and its series are
 * limited.
 */
export class GroupMeters {
  readonly expiredOffsets: Counter;
  readonly #commitSeconds: Histogram;
  readonly #rebalanceSeconds: Histogram;
  readonly #lag: Family<Gauge>;
  #lags: readonly GroupLag[] = [];

  constructor(metrics: Metrics) {
    this.expiredOffsets = metrics
      .counter(
        'varve_group_expired_offsets_total',
        'Committed offsets that expired while their topic existed.',
      )
      .labels();
    this.#lag = metrics.gauge(
      'varve_group_lag',
      'Records after the committed offset, without markers and records of aborted or open transactions, for the groups that this broker coordinates. Only the largest `group.lag.max.series` are shown.',
      ['group', 'topic', 'partition'],
    );
    this.#commitSeconds = metrics
      .histogram('varve_group_commit_seconds', 'From taking a commit of offsets to its answer.')
      .labels();
    this.#rebalanceSeconds = metrics
      .histogram(
        'varve_group_rebalance_seconds',
        'How long consumer groups were without all of their partitions: from the first change of members until all have their part again.',
      )
      .labels();
  }

  /** Replaces all series of the lag. */
  measuredLags(lags: readonly GroupLag[]): void {
    for (const each of this.#lags) this.#lag.remove(...labelsOf(each));
    for (const each of lags) this.#lag.labels(...labelsOf(each)).set(each.lag);
    this.#lags = lags;
  }

  committed(milliseconds: number): void {
    this.#commitSeconds.observe(milliseconds / 1000);
  }

  rebalanced(milliseconds: number): void {
    this.#rebalanceSeconds.observe(milliseconds / 1000);
  }
}

const labelsOf = ({ groupId, topic, partition }: GroupLag): string[] => [
  groupId,
  topic,
  `${partition}`,
];
