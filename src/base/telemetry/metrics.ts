import { assert } from '../model/assert.ts';

/**
 * Where a component declares its metrics. Each family is declared once, by its owner's constructor,
 * which keeps the members that it needs: a lookup by labels is too slow for hot paths, while adding
 * to a member is a plain addition.
 *
 * Names follow Prometheus: `varve_<module>_<what>_<unit>`, base units (seconds, bytes), counters
 * end in `_total`; the name of a histogram ends with its unit, from which its buckets follow.
 * Declaring a name twice is a bug.
 */
export interface Metrics {
  counter(name: string, help: string, labelNames?: readonly string[]): Family<Counter>;
  gauge(name: string, help: string, labelNames?: readonly string[]): Family<Gauge>;
  histogram(name: string, help: string, labelNames?: readonly string[]): Family<Histogram>;
  /** Calls `update` before every exposition: for gauges that are cheaper to read than to keep. */
  beforeExpose(update: () => void): void;
  /** All values in Prometheus' text format. */
  expose(): Promise<string>;
  /** MIME type of what `expose` returns. */
  readonly contentType: string;
}

/** A number that only grows. */
export interface Counter {
  add(amount: number): void;
}

/** A number that goes up and down. */
export interface Gauge {
  set(value: number): void;
  add(amount: number): void;
}

/** A distribution of finite numbers. */
export interface Histogram {
  observe(value: number): void;
}

/** One member per combination of label values. An owner removes its members when it ends. */
export interface Family<Member> {
  /**
   * The member with these label values, given in the order of the label names. Every call returns
   * the same object. A metric without labels has one member: `labels()`.
   */
  labels(...values: readonly string[]): Member;
  /** Stops exposing the member. Later additions to it are lost. */
  remove(...values: readonly string[]): void;
}

/** Declares a gauge whose value is read at each scrape. */
export function readGauge(
  metrics: Metrics,
  name: string,
  help: string,
  read: () => number | boolean,
): void {
  const gauge = metrics.gauge(name, help).labels();
  metrics.beforeExpose(() => gauge.set(Number(read())));
}

/** Like `readGauge`, with one label. `read` returns the same few label values each time. */
export function readGauges(
  metrics: Metrics,
  name: string,
  help: string,
  label: string,
  read: () => Readonly<Record<string, number>>,
): void {
  const family = metrics.gauge(name, help, [label]);
  metrics.beforeExpose(() => {
    for (const [key, value] of Object.entries(read())) family.labels(key).set(value);
  });
}

const nameShape = /^varve(_[a-z0-9]+)+$/;

/** Asserts what Prometheus' conventions and ours ask of a name. */
export function checkMetricName(kind: 'counter' | 'gauge' | 'histogram', name: string): void {
  assert(nameShape.test(name), 'the name of a metric is varve_ and lower-case words');
  assert(
    (kind === 'counter') === name.endsWith('_total'),
    'the names of counters, and only theirs, end in _total',
  );
  assert(
    kind !== 'histogram' || /_(seconds|bytes|records)$/.test(name),
    'the name of a histogram ends with its unit: seconds, bytes or records',
  );
}

/** Seconds from 100 µs to 26 s, doubling. */
const secondsBuckets: readonly number[] = Array.from({ length: 19 }, (_, i) => 0.0001 * 2 ** i);
/** Bytes or records from 1 to 2^28, times four. */
const countBuckets: readonly number[] = Array.from({ length: 15 }, (_, i) => 4 ** i);

/** The upper bounds of the buckets of a histogram, by the unit in its name. */
export const bucketsFor = (name: string): readonly number[] =>
  name.endsWith('_seconds') ? secondsBuckets : countBuckets;
