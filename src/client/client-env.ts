import type { Env } from '../base/env/ports.ts';
import type { UncaughtErrors } from '../base/env/uncaught-errors.ts';
import type { TopicPartition } from '../base/model/ids.ts';
import type { NewHeader } from '../core/records/record.ts';
import type { ConsumedBatch, ConsumerRecord } from './api/records.ts';
import type { Puller } from './consumer/pull-iterator.ts';

/** The parts of the machine that a client uses beside a transport. */
export interface ClientEnv extends Pick<Env, 'clock' | 'timers' | 'random'> {
  readonly tracing?: Tracing | undefined;
  readonly metrics?: Metrics | undefined;
  /** Reports uncaught errors. All clients of a process share it. */
  readonly uncaughtErrors?: UncaughtErrors | undefined;
}

export type AnyRecord = ConsumerRecord<unknown, unknown>;

/** A call of the application, as spans and metrics name it. */
export interface Call {
  readonly operation: 'send' | 'append' | 'handle' | 'load';
  /** Undefined for a batch with several. */
  readonly topic: string | undefined;
  /** The records of a send. */
  readonly count?: number;
  /** It is a step of `handle`, whose span its records name. */
  readonly isStep?: boolean;
}

/** A running reader. */
export interface LagSource {
  readonly group: string | undefined;
  /** Never rejects. A lag is undefined if its leader does not tell. */
  readonly lags: () => Promise<(TopicPartition & { readonly lag: number | undefined })[]>;
}

/** Reports the metrics of a client. */
export interface Metrics {
  /** Calls `work` at once. */
  measure<T>(call: Call, work: () => Promise<T>): Promise<T>;
  /** Asks the source at each collection, until the returned function is called. */
  watchLag(source: LagSource): () => void;
}

/** Makes spans for the records that a client sends and reads. */
export interface Tracing {
  /** Calls `work` at once, within a span. */
  call<T>(call: Call, work: () => Promise<T>): Promise<T>;
  /** Adds the headers that name the active span. */
  withContext(headers: readonly NewHeader[]): readonly NewHeader[];
  /** Each call of the handler runs within a span. */
  handler<R extends AnyRecord, C>(
    handle: (record: R, context: C) => unknown,
    group: string,
  ): (record: R, context: C) => unknown;
  /** The span of an item lasts until the loop asks for the next one. */
  puller<T extends AnyRecord | ConsumedBatch<unknown, unknown>>(
    inner: Puller<T>,
    group?: string,
  ): Puller<T>;
}
