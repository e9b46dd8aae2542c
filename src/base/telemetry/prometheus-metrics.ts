import { createRequire } from 'node:module';
import type * as client from '@prometheus-io/client';
import { assert } from '../model/assert.ts';
import {
  bucketsFor,
  type Counter,
  checkMetricName,
  type Family,
  type Gauge,
  type Histogram,
  type Metrics,
} from './metrics.ts';

/** The library pulls in the OpenTelemetry API and more, so it is loaded at the first scrape. */
const library = (): typeof client => createRequire(import.meta.url)('@prometheus-io/client');

type Series = { metricName?: string; labels: object; value: number };

export interface PrometheusOptions {
  /**
   * Adds the standard process metrics: CPU, memory, file descriptors, garbage collection, event
   * loop lag. Counting begins at the first scrape. It cannot be undone, so set it only in a process
   * that Varve owns.
   */
  readonly processMetrics: boolean;
}

/**
 * Metrics in a registry of their own, so that brokers in one process do not clash. They are plain
 * numbers here, and reach the client library when they are exposed. Its own histogram takes 0.4 µs
 * for a value.
 */
export class PrometheusMetrics implements Metrics {
  readonly #options: PrometheusOptions;
  readonly #updates: (() => void)[] = [];
  readonly #metrics = new Map<string, client.Metric>();
  #registry: client.Registry | undefined;

  constructor(options: PrometheusOptions) {
    this.#options = options;
  }

  get contentType(): string {
    return library().Registry.PROMETHEUS_CONTENT_TYPE;
  }

  counter(name: string, help: string, labelNames: readonly string[] = []): Family<Counter> {
    return this.#add('counter', name, help, labelNames, (labels) => new NumberMember(labels));
  }

  gauge(name: string, help: string, labelNames: readonly string[] = []): Family<Gauge> {
    return this.#add('gauge', name, help, labelNames, (labels) => new NumberMember(labels));
  }

  histogram(name: string, help: string, labelNames: readonly string[] = []): Family<Histogram> {
    return this.#add(
      'histogram',
      name,
      help,
      labelNames,
      (labels) => new Buckets(labels, bucketsFor(name)),
    );
  }

  beforeExpose(update: () => void): void {
    this.#updates.push(update);
  }

  async expose(): Promise<string> {
    this.#registry ??= this.#newRegistry();
    for (const update of this.#updates) update();
    for (const metric of this.#metrics.values()) this.#registry.registerMetric(metric);
    return this.#registry.metrics();
  }

  #newRegistry(): client.Registry {
    const { Registry, collectDefaultMetrics } = library();
    const register = new Registry(Registry.PROMETHEUS_CONTENT_TYPE);
    if (this.#options.processMetrics) collectDefaultMetrics({ register });
    return register;
  }

  #add<Member extends { series(name: string): Series[] }>(
    type: 'counter' | 'gauge' | 'histogram',
    name: string,
    help: string,
    labelNames: readonly string[],
    make: (labels: Labels) => Member,
  ): Family<Member> {
    checkMetricName(type, name);
    assert(!this.#metrics.has(name), 'a metric is registered once');
    const family = new Members(labelNames, make);
    if (labelNames.length === 0) family.labels();
    const get = async () => {
      const values = [...family.members()].flatMap((member) => member.series(name));
      return { name, help, type, values, aggregator: 'sum' };
    };
    this.#metrics.set(name, { name, get } as unknown as client.Metric);
    return family;
  }
}

type Labels = Readonly<Record<string, string>>;

class NumberMember implements Counter, Gauge {
  readonly labels: Labels;
  value = 0;

  constructor(labels: Labels) {
    this.labels = labels;
  }

  add(amount: number): void {
    this.value += amount;
  }

  set(value: number): void {
    this.value = value;
  }

  series(): Series[] {
    return [{ labels: this.labels, value: this.value }];
  }
}

class Buckets implements Histogram {
  readonly #labels: Labels;
  readonly #bounds: readonly number[];
  /** For each bound, and for what is above all. */
  readonly #counts: Float64Array;
  #sum = 0;

  constructor(labels: Labels, bounds: readonly number[]) {
    this.#labels = labels;
    this.#bounds = bounds;
    this.#counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number): void {
    assert(Number.isFinite(value), 'a histogram takes finite numbers');
    let at = 0;
    while (at < this.#bounds.length && value > this.#bounds[at]!) at++;
    this.#counts[at]!++;
    this.#sum += value;
  }

  /** A member with labels has none before its first value. */
  series(name: string): Series[] {
    const labels = this.#labels;
    let count = 0;
    const buckets = Array.from(this.#counts, (more, at) => {
      count += more;
      const le = this.#bounds[at] ?? '+Inf';
      return { metricName: `${name}_bucket`, labels: { le, ...labels }, value: count };
    });
    if (count === 0 && Object.keys(labels).length > 0) return [];
    return [
      ...buckets,
      { metricName: `${name}_sum`, labels, value: this.#sum },
      { metricName: `${name}_count`, labels, value: count },
    ];
  }
}

class Members<Member> implements Family<Member> {
  readonly #labelNames: readonly string[];
  readonly #make: (labels: Labels) => Member;
  readonly #members: Map<string, Member> = new Map();

  constructor(labelNames: readonly string[], make: (labels: Labels) => Member) {
    this.#labelNames = labelNames;
    this.#make = make;
  }

  labels(...values: readonly string[]): Member {
    assert(values.length === this.#labelNames.length, 'a metric gets a value for each label name');
    const key = JSON.stringify(values);
    let member = this.#members.get(key);
    if (member === undefined) {
      member = this.#make(
        Object.fromEntries(this.#labelNames.map((name, i) => [name, values[i]!])),
      );
      this.#members.set(key, member);
    }
    return member;
  }

  remove(...values: readonly string[]): void {
    this.#members.delete(JSON.stringify(values));
  }

  members(): Iterable<Member> {
    return this.#members.values();
  }
}
