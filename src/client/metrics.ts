import type * as OpenTelemetry from '@opentelemetry/api';
import type { Clock } from '../base/env/ports.ts';
import type { Call, LagSource, Metrics } from './client-env.ts';
import { apiFor, attributesOf, errorTypeOf } from './opentelemetry.ts';

/** In seconds, as the conventions advise. */
const BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10];

/** Undefined unless the application has registered a meter provider. */
export async function loadMetrics(clock: Clock): Promise<Metrics | undefined> {
  const api = await apiFor('metrics');
  return api && new Instruments(api.metrics.getMeter('varve'), clock);
}

class Instruments implements Metrics {
  readonly #clock: Clock;
  readonly #duration: OpenTelemetry.Histogram;
  readonly #conflicts: OpenTelemetry.Counter;
  readonly #lag: OpenTelemetry.ObservableGauge;
  readonly #sources = new Set<LagSource>();
  /** The attributes of each lag at the last collection, as JSON. */
  #series = new Set<string>();

  constructor(meter: OpenTelemetry.Meter, clock: Clock) {
    this.#clock = clock;
    this.#duration = meter.createHistogram('messaging.client.operation.duration', {
      description: 'Duration of messaging operation initiated by a producer or consumer client.',
      unit: 's',
      advice: { explicitBucketBoundaries: BUCKETS },
    });
    this.#conflicts = meter.createCounter('varve.client.conflicts', {
      description: 'Appends that were refused, as a key did not have the expected version.',
      unit: '{conflict}',
    });
    this.#lag = meter.createObservableGauge('varve.client.lag', {
      description: 'Records of a partition that a reader has yet to begin.',
      unit: '{message}',
    });
  }

  async measure<T>({ operation, topic }: Call, work: () => Promise<T>): Promise<T> {
    const attributes = attributesOf(operation, topic);
    const startMs = this.#clock.monotonicMs();
    try {
      return await work();
    } catch (error) {
      const type = errorTypeOf(error);
      if (operation === 'append' && type === 'VERSION_CONFLICT')
        this.#conflicts.add(1, { 'messaging.destination.name': topic });
      attributes['error.type'] = type;
      throw error;
    } finally {
      this.#duration.record((this.#clock.monotonicMs() - startMs) / 1000, attributes);
    }
  }

  watchLag(source: LagSource): () => void {
    if (this.#isIdle) this.#lag.addCallback(this.#observeLag);
    this.#sources.add(source);
    return () => {
      if (this.#sources.delete(source) && this.#isIdle) this.#lag.removeCallback(this.#observeLag);
    };
  }

  /** The provider outlives the client, and must not keep it in memory. */
  get #isIdle(): boolean {
    return this.#sources.size + this.#series.size === 0;
  }

  readonly #observeLag = async (result: OpenTelemetry.ObservableResult): Promise<void> => {
    const asked = Array.from(this.#sources, async ({ group, lags }) =>
      (await lags()).map((each) => ({ ...each, group })),
    );
    const alike = Map.groupBy((await Promise.all(asked)).flat(), ({ topic, partition, group }) =>
      JSON.stringify({
        'messaging.destination.name': topic,
        'messaging.destination.partition.id': `${partition}`,
        'messaging.consumer.group.name': group,
      }),
    );
    // An SDK may repeat the last value for ever, also when another member has the partition now.
    for (const series of this.#series)
      if (!alike.has(series)) result.observe(0, JSON.parse(series));
    for (const [series, readers] of alike) {
      const known = readers.flatMap(({ lag }) => lag ?? []);
      if (known.length > 0) result.observe(Math.max(...known), JSON.parse(series));
    }
    this.#series = new Set(alike.keys());
    if (this.#isIdle) this.#lag.removeCallback(this.#observeLag);
  };
}
