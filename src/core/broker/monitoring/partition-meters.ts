import type { TopicPartition } from '../../../base/model/ids.ts';
import type { Counter, Family, Gauge, Metrics } from '../../../base/telemetry/metrics.ts';

/** The label of everything beyond the limit. No topic can have this name. */
const OTHER = '(other)';

const COUNTERS = {
  producedRecords: ['varve_partition_produced_records_total', 'Records accepted from producers.'],
  producedBytes: ['varve_partition_produced_bytes_total', 'Bytes accepted from producers.'],
  fetchedRecords: ['varve_partition_fetched_records_total', 'Records in batches sent to readers.'],
  fetchedBytes: ['varve_partition_fetched_bytes_total', 'Bytes of batches sent to readers.'],
} as const;

export type PartitionCounters = Readonly<Record<keyof typeof COUNTERS, Counter>>;

interface Series extends PartitionCounters {
  readonly size: Gauge;
}

export interface MeteredLog {
  readonly topicPartition: TopicPartition;
  readonly sizeInBytes: number;
}

/**
 * Traffic and size by topic and partition. The first `limit` partitions get series of their own.
 * Further ones share the partition `(other)` of their topic, so sums by topic stay right. Topics
 * beyond the first `limit` share the topic `(other)`.
 */
export class PartitionMeters {
  /** The sums over all partitions since the broker started. */
  readonly totals: Record<'producedBytes' | 'fetchedBytes', number> = {
    producedBytes: 0,
    fetchedBytes: 0,
  };
  readonly #limit: number;
  readonly #families: readonly (readonly [name: string, family: Family<Counter>])[];
  readonly #topics = new Map<string, Map<number | typeof OTHER, Series>>();
  #partitionCount = 0;
  #otherTopics: Series | undefined;

  /** @param logs returns the replicas that the broker holds now */
  constructor(metrics: Metrics, limit: number, logs: () => Iterable<MeteredLog>) {
    this.#limit = limit;
    const labels = ['topic', 'partition'];
    const size = metrics.gauge('varve_partition_size_bytes', 'Size of this replica.', labels);
    const counters = Object.entries(COUNTERS).map(
      ([key, [name, help]]) => [key, metrics.counter(name, help, labels)] as const,
    );
    this.#families = [...counters, ['size', size]];
    metrics.beforeExpose(() => this.#measure(logs()));
  }

  /** Call this only for partitions that exist: names from requests could use up the limit. */
  of(topicPartition: TopicPartition): PartitionCounters {
    return this.#seriesOf(topicPartition);
  }

  // Hot path: two look-ups for each append or read.
  #seriesOf({ topic, partition }: TopicPartition): Series {
    let partitions = this.#topics.get(topic);
    if (partitions === undefined) {
      if (this.#topics.size >= this.#limit) {
        this.#otherTopics ??= this.#create(OTHER, OTHER);
        return this.#otherTopics;
      }
      partitions = new Map();
      this.#topics.set(topic, partitions);
    }
    const key = this.#partitionCount < this.#limit ? partition : OTHER;
    let series = partitions.get(partition) ?? partitions.get(key);
    if (series === undefined) {
      series = this.#create(topic, `${key}`);
      partitions.set(key, series);
      if (key !== OTHER) this.#partitionCount++;
    }
    return series;
  }

  #create(...labels: [topic: string, partition: string]): Series {
    const members = this.#families.map(([name, family]) => [name, family.labels(...labels)]);
    const series: Series = Object.fromEntries(members);
    const summed = (name: keyof typeof this.totals): Counter => ({
      add: (amount) => {
        this.totals[name] += amount;
        series[name].add(amount);
      },
    });
    return {
      ...series,
      producedBytes: summed('producedBytes'),
      fetchedBytes: summed('fetchedBytes'),
    };
  }

  /** Sets the sizes, and ends the series of replicas that were deleted or moved away. */
  #measure(logs: Iterable<MeteredLog>): void {
    const sizes = new Map<Series, number>();
    for (const { topicPartition, sizeInBytes } of logs) {
      const series = this.#seriesOf(topicPartition);
      sizes.set(series, (sizes.get(series) ?? 0) + sizeInBytes);
    }
    this.#otherTopics?.size.set(0);
    for (const [series, bytes] of sizes) series.size.set(bytes);
    for (const [topic, partitions] of this.#topics) {
      for (const [key, series] of partitions) {
        if (sizes.has(series)) continue;
        for (const [, family] of this.#families) family.remove(topic, `${key}`);
        partitions.delete(key);
        if (key !== OTHER) this.#partitionCount--;
      }
      if (partitions.size === 0) this.#topics.delete(topic);
    }
  }
}
