import type * as OpenTelemetry from '@opentelemetry/api';
import type { RecordHeader } from '../records/record.ts';
import type { ConsumedBatch } from './api/records.ts';
import type { AnyRecord, Tracing } from './client-env.ts';
import type { Puller } from './consumer/pull-iterator.ts';
import { headerText } from './consumer/record-headers.ts';

type Api = typeof OpenTelemetry;
type AnyBatch = ConsumedBatch<unknown, unknown>;

/** Where every copy of the API 1.x keeps the tracer provider that an application has registered. */
const REGISTRY = Symbol.for('opentelemetry.js.api.1');
/** The default limit of the SDK. */
const MAX_LINKS = 128;

/**
 * Undefined unless the application has registered a tracer provider. Other applications load
 * nothing.
 */
export async function loadTracing(): Promise<Tracing | undefined> {
  if (Reflect.get(globalThis, REGISTRY)?.trace === undefined) return undefined;
  const api = await import('@opentelemetry/api').catch(() => undefined);
  return api && new Spans(api);
}

/**
 * Spans by OpenTelemetry's conventions for messaging. The context travels in the headers of
 * records.
 */
class Spans implements Tracing {
  readonly #api: Api;
  readonly #tracer: OpenTelemetry.Tracer;

  constructor(api: Api) {
    this.#api = api;
    this.#tracer = api.trace.getTracer('varve');
  }

  send<T>(records: readonly { readonly topic: string }[], work: () => Promise<T>): Promise<T> {
    // The producer has not checked the records yet.
    const first = records[0]?.topic;
    const topic = records.every((record) => record?.topic === first) ? first : undefined;
    const attributes = {
      ...attributesOf('send', topic),
      ...(records.length === 1 ? {} : { 'messaging.batch.message_count': records.length }),
    };
    const name = topic === undefined ? 'send' : `send ${topic}`;
    const span = this.#tracer.startSpan(name, { kind: this.#api.SpanKind.PRODUCER, attributes });
    return this.#within(span, this.#api.context.active(), work);
  }

  withContext(headers: readonly RecordHeader[]): readonly RecordHeader[] {
    const { propagation, context } = this.#api;
    const carrier: Record<string, string> = {};
    propagation.inject(context.active(), carrier);
    // A record that is passed on keeps its own trace.
    if (headers.some(({ key }) => Object.hasOwn(carrier, key))) return headers;
    const added = Object.entries(carrier).map(([key, text]) => ({ key, value: Buffer.from(text) }));
    return [...headers, ...added];
  }

  handler<R extends AnyRecord, C>(
    handle: (record: R, context: C) => unknown,
  ): (record: R, context: C) => unknown {
    return (record, context) => {
      const parent = this.#contextOf(record);
      return this.#within(this.#recordSpan(record, parent), parent, () => handle(record, context));
    };
  }

  puller<T extends AnyRecord | AnyBatch>(inner: Puller<T>): Puller<T> {
    let span: OpenTelemetry.Span | undefined;
    const hand = (item: T | undefined): T | undefined => {
      span?.end();
      span = item && ('records' in item ? this.#batchSpan(item) : this.#recordSpan(item));
      return item;
    };
    return {
      pull: () => {
        const item = inner.pull();
        return item instanceof Promise ? item.then(hand) : hand(item);
      },
      wait: () => inner.wait(),
      end: (failure) => {
        hand(undefined);
        inner.end(failure);
      },
    };
  }

  #recordSpan(record: AnyRecord, parent = this.#contextOf(record)): OpenTelemetry.Span {
    return this.#processSpan(record, { 'messaging.message.id': `${record.offset}` }, [], parent);
  }

  /** A span has one parent, so that of a batch links to the senders. */
  #batchSpan(batch: AnyBatch): OpenTelemetry.Span {
    const { trace, context: contexts } = this.#api;
    const links = batch.records.slice(0, MAX_LINKS).flatMap((record) => {
      const context = trace.getSpanContext(this.#contextOf(record));
      return context === undefined ? [] : [{ context }];
    });
    const count = { 'messaging.batch.message_count': batch.records.length };
    return this.#processSpan(batch, count, links, contexts.active());
  }

  #processSpan(
    { topic, partition }: AnyRecord | AnyBatch,
    more: OpenTelemetry.Attributes,
    links: OpenTelemetry.Link[],
    parent: OpenTelemetry.Context,
  ): OpenTelemetry.Span {
    const attributes = {
      ...attributesOf('process', topic),
      'messaging.destination.partition.id': `${partition}`,
      ...more,
    };
    const kind = this.#api.SpanKind.CONSUMER;
    return this.#tracer.startSpan(`process ${topic}`, { kind, attributes, links }, parent);
  }

  #contextOf({ headers }: AnyRecord): OpenTelemetry.Context {
    return this.#api.propagation.extract(this.#api.ROOT_CONTEXT, headers, headerGetter);
  }

  /** Begins the work at once, with the span active, and ends the span with it. */
  async #within<T>(
    span: OpenTelemetry.Span,
    parent: OpenTelemetry.Context,
    work: () => T | Promise<T>,
  ): Promise<T> {
    const { context, trace, SpanStatusCode } = this.#api;
    try {
      return await context.with(trace.setSpan(parent, span), work);
    } catch (error) {
      const { code, name, message = '' } = Object(error) as Partial<NodeJS.ErrnoException>;
      span.setAttribute('error.type', `${code ?? name ?? '_OTHER'}`);
      span.setStatus({ code: SpanStatusCode.ERROR, message });
      throw error;
    } finally {
      span.end();
    }
  }
}

const attributesOf = (operation: string, topic: string | undefined): OpenTelemetry.Attributes => ({
  'messaging.system': 'varve',
  'messaging.operation.name': operation,
  'messaging.operation.type': operation,
  'messaging.destination.name': topic,
});

const headerGetter: OpenTelemetry.TextMapGetter<readonly RecordHeader[]> = {
  keys: (headers) => headers.map(({ key }) => key),
  get: (headers, name) => headerText({ headers }, name),
};
