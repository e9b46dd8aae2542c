import type { Env } from '../env/ports.ts';
import type { UncaughtErrors } from '../env/uncaught-errors.ts';
import type { RecordHeader } from '../records/record.ts';
import type { ConsumedBatch, ConsumerRecord } from './api/records.ts';
import type { Puller } from './consumer/pull-iterator.ts';

/** The parts of the machine that a client uses beside a transport. */
export interface ClientEnv extends Pick<Env, 'clock' | 'timers' | 'random'> {
  readonly tracing?: Tracing | undefined;
  /** Reports uncaught errors. All clients of a process share it. */
  readonly uncaughtErrors?: UncaughtErrors | undefined;
}

export type AnyRecord = ConsumerRecord<unknown, unknown>;

/** Makes spans for the records that a client sends and reads. */
export interface Tracing {
  /** Calls `work` at once, within a span. */
  send<T>(records: readonly { readonly topic: string }[], work: () => Promise<T>): Promise<T>;
  /** Adds the headers that name the active span. */
  withContext(headers: readonly RecordHeader[]): readonly RecordHeader[];
  /** Each call of the handler runs within a span. */
  handler<R extends AnyRecord, C>(
    handle: (record: R, context: C) => unknown,
  ): (record: R, context: C) => unknown;
  /** The span of an item lasts until the loop asks for the next one. */
  puller<T extends AnyRecord | ConsumedBatch<unknown, unknown>>(inner: Puller<T>): Puller<T>;
}
