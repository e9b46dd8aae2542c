import type * as OpenTelemetry from '@opentelemetry/api';
import type { NewHeader, RecordHeader } from '../core/records/record.ts';
import type { ConsumedBatch } from './api/records.ts';
import type { AnyRecord, Call, Tracing } from './client-env.ts';
import type { Puller } from './consumer/pull-iterator.ts';
import { headerText } from './consumer/record-headers.ts';
import { type Api, apiFor, attributesOf, errorTypeOf } from './opentelemetry.ts';

type AnyBatch = ConsumedBatch<unknown, unknown>;

/** The default limit of the SDK. */
const MAX_LINKS = 128;

/** Undefined unless the application has registered a tracer provider. */
export async function loadTracing(): Promise<Tracing | undefined> {
  const api = await apiFor('trace');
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

  call<T>({ operation, topic, count = 1, isStep }: Call, work: () => Promise<T>): Promise<T> {
    const attributes = {
      ...attributesOf(operation, topic),
      ...(count === 1 ? {} : { 'messaging.batch.message_count': count }),
    };
    const name = topic === undefined ? operation : `${operation} ${topic}`;
    // A producer span is the one whose context goes into the records.
    const { CLIENT, PRODUCER } = this.#api.SpanKind;
    const kind = isStep || operation === 'load' ? CLIENT : PRODUCER;
    const span = this.#tracer.startSpan(name, { kind, attributes });
    return this.#within(span, this.#api.context.active(), work);
  }

  withContext(headers: readonly NewHeader[]): readonly NewHeader[] {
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
    group: string,
  ): (record: R, context: C) => unknown {
    return (record, context) => {
      const parent = this.#contextOf(record);
      const span = this.#recordSpan(record, group, parent);
      return this.#within(span, parent, () => handle(record, context));
    };
  }

  puller<T extends AnyRecord | AnyBatch>(inner: Puller<T>, group?: string): Puller<T> {
    let span: OpenTelemetry.Span | undefined;
    const hand = (item: T | undefined): T | undefined => {
      span?.end();
      span =
        item && ('records' in item ? this.#batchSpan(item, group) : this.#recordSpan(item, group));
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

  #recordSpan(
    record: AnyRecord,
    group: string | undefined,
    parent = this.#contextOf(record),
  ): OpenTelemetry.Span {
    const attributes = {
      'messaging.consumer.group.name': group,
      'messaging.message.id': `${record.offset}`,
      'messaging.message.conversation_id': headerText(record, 'correlation-id'),
    };
    return this.#processSpan(record, attributes, [], parent);
  }

  /** A span has one parent, so that of a batch links to the senders. */
  #batchSpan(batch: AnyBatch, group: string | undefined): OpenTelemetry.Span {
    const { trace, context: contexts } = this.#api;
    const links = batch.records.slice(0, MAX_LINKS).flatMap((record) => {
      const context = trace.getSpanContext(this.#contextOf(record));
      return context === undefined ? [] : [{ context }];
    });
    const attributes = {
      'messaging.consumer.group.name': group,
      'messaging.batch.message_count': batch.records.length,
    };
    return this.#processSpan(batch, attributes, links, contexts.active());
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
      const { message = '' } = Object(error) as Partial<Error>;
      span.setAttribute('error.type', errorTypeOf(error));
      span.setStatus({ code: SpanStatusCode.ERROR, message });
      throw error;
    } finally {
      span.end();
    }
  }
}

const headerGetter: OpenTelemetry.TextMapGetter<readonly RecordHeader[]> = {
  keys: (headers) => headers.map(({ key }) => key),
  get: (headers, name) => headerText({ headers }, name),
};
