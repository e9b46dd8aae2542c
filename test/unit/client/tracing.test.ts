import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-node';
import { expect, onTestFinished, test } from 'vitest';
import { causedBy } from '../../../src/client/main.ts';
import { startBroker } from '../../../src/testing/main.ts';
import { MemoryDatabase } from '../../support/memory-database.ts';

const all = { topics: ['t'], from: 'earliest', until: 'end' } as const;

async function setUp(options = {}) {
  const exporter = new InMemorySpanExporter();
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  const broker = await startBroker();
  const client = await broker.connect(options);
  onTestFinished(async () => {
    for (const api of [trace, context, propagation]) api.disable();
    await client.close();
    await broker.close();
  });
  await client.admin().createTopic({ name: 't' });
  const spans = (name) => exporter.getFinishedSpans().filter((span) => span.name === name);
  return { client, producer: client.producer(), spans, tracer: trace.getTracer('test') };
}

const idOf = (span) => span.spanContext().spanId;
const parentOf = (span) => span.parentSpanContext?.spanId;

test('one trace leads from the caller of send into the handler of a worker', async () => {
  const { client, producer, spans, tracer } = await setUp();
  await tracer.startActiveSpan('request', async (span) => {
    await producer.send({ topic: 't', value: 'x' });
    span.end();
  });
  const working = client.consumer({ group: 'g', topics: ['t'] }).run({}, async () => {
    await Promise.resolve();
    tracer.startSpan('query').end();
    throw new RangeError('no');
  });
  await expect(working).rejects.toThrow('no');
  const chain = ['request', 'send t', 'process t', 'query'].flatMap(spans);
  expect(chain.slice(1).map(parentOf)).toEqual(chain.slice(0, 3).map(idOf));
  expect(chain[1].kind).toBe(SpanKind.PRODUCER);
  expect(chain[2].status.code).toBe(SpanStatusCode.ERROR);
  expect(chain[2].attributes).toMatchObject({ 'error.type': 'RangeError' });
});

test('one trace leads through a transaction and a pipeline', async () => {
  const { client, spans } = await setUp();
  await client.admin().createTopic({ name: 'u' });
  await client
    .producer({ transactionalId: 'a' })
    .transaction((tx) => tx.send({ topic: 't', value: 'x' }));
  const pipeline = client.pipeline({ group: 'g', topics: ['t'] }, ({ value }, out) => {
    expect(() => out.send({ topic: 'v', value: 1 })).toThrow('of type number');
    out.send({ topic: 'u', value });
    pipeline.stop();
  });
  await pipeline;
  await Array.fromAsync(client.consumer({ ...all, topics: ['u'] }));
  const chain = ['send t', 'process t', 'send u', 'process u'].flatMap(spans);
  expect(chain.slice(1).map(parentOf)).toEqual(chain.slice(0, 3).map(idOf));
  expect(spans('send v')[0].status.code).toBe(SpanStatusCode.ERROR);
});

test('loops have a span for each record, or one for each batch with links', async () => {
  const { client, producer, spans } = await setUp();
  await producer.sendBatch(['a', 'b'].map((value) => ({ topic: 't', value })));
  const [sent] = spans('send t').map(idOf);
  await Array.fromAsync(client.consumer(all));
  for await (const _ of client.consumer({ group: 'g', topics: ['t'] })) break;
  expect(spans('process t').map(parentOf)).toEqual([sent, sent, sent]);
  await Array.fromAsync(client.consumer(all).batches());
  expect(spans('process t')[3].links.map((link) => link.context.spanId)).toEqual([sent, sent]);
});

test('a record keeps a trace header of its own, and one that cannot be sent fails its span', async () => {
  const { client, producer, spans } = await setUp();
  await producer.send({ topic: 't', value: 'x', headers: { traceparent: 'own' } });
  const [{ headers }] = await Array.fromAsync(client.consumer(all));
  expect(headers.map(({ value }) => `${Buffer.from(value)}`)).toEqual(['own']);
  await expect(producer.send({ topic: 't', value: 7 })).rejects.toThrow('of type number');
  expect(spans('send t')[1].attributes['error.type']).toBe('SERIALIZATION_FAILED');
});

test('a command has its load and each attempt as children, and leads into a job', async () => {
  const { client, spans, tracer } = await setUp();
  await client.admin().createEventStore('e');
  await client.admin().createQueue('q', { topics: ['e'] });
  const store = client.eventStore('e');
  const entity = store.entity({ initial: 0, apply: (count) => count + 1 });
  const decide = async (count) => {
    if (count === 0) await store.append('k', ['rival'], { expected: 'none' });
    return ['own'];
  };
  await entity.handle('k', decide, { headers: { 'correlation-id': 'c-1' } });
  await tracer.startActiveSpan('request', (span) => entity.load('k').then(() => span.end()));
  const [handle] = spans('handle e').map(idOf);
  expect(spans('load e').map(parentOf)).toEqual([handle, idOf(spans('request')[0])]);
  expect(
    spans('append e').map((span) => [parentOf(span), span.kind, span.attributes['error.type']]),
  ).toEqual([
    [handle, SpanKind.PRODUCER, undefined],
    [handle, SpanKind.CLIENT, 'VERSION_CONFLICT'],
    [handle, SpanKind.CLIENT, undefined],
  ]);
  const queue = client.queue('q');
  const causes = [];
  await queue.run({ concurrency: 1 }, (job) => causes.push(causedBy(job)) === 2 && queue.stop());
  expect(causes).toEqual([
    { 'correlation-id': 'e/0/0', 'causation-id': 'e/0/0' },
    { 'correlation-id': 'c-1', 'causation-id': 'e/0/1' },
  ]);
  expect(spans('process e').map(parentOf)).toEqual([idOf(spans('append e')[0]), handle]);
  expect(spans('process e')[1].attributes).toMatchObject({
    'messaging.system': 'varve',
    'messaging.consumer.group.name': 'q',
    'messaging.message.conversation_id': 'c-1',
  });
});

test('a process span names its group, if it has one', async () => {
  const { client, producer, spans } = await setUp();
  await producer.send({ topic: 't', value: 'x' });
  const member = (group) => client.consumer({ group, topics: ['t'] });
  await Array.fromAsync(client.consumer(all));
  for await (const _ of member('loop')) break;
  for await (const _ of member('batches').batches()) break;
  const worker = member('run');
  await worker.run(() => worker.stop());
  const { store } = new MemoryDatabase();
  const rows = client.databaseProjection('t', { name: 'rows', store, write() {}, clear() {} });
  await rows.caughtUp;
  await rows.close();
  expect(
    spans('process t').map(({ attributes }) => attributes['messaging.consumer.group.name']),
  ).toEqual([undefined, 'loop', 'batches', 'run', 'rows.projection']);
});

test('with tracing: false there are no spans and no headers', async () => {
  const { client, producer, spans } = await setUp({ tracing: false });
  await producer.send({ topic: 't', value: 'x' });
  expect(await Array.fromAsync(client.consumer(all))).toMatchObject([{ headers: [] }]);
  expect(['send t', 'process t'].flatMap(spans)).toEqual([]);
});
