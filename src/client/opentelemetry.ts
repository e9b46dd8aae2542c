import type * as OpenTelemetry from '@opentelemetry/api';
import type { Call, ClientEnv } from './client-env.ts';

// What spans and metrics share. Their names follow OpenTelemetry's semantic conventions for
// messaging.

export type Api = typeof OpenTelemetry;

/** Where every copy of the API 1.x keeps the providers that an application has registered. */
const REGISTRY = Symbol.for('opentelemetry.js.api.1');

/** Undefined unless the application has registered that provider. Others load nothing. */
export async function apiFor(provider: 'trace' | 'metrics'): Promise<Api | undefined> {
  if (Reflect.get(globalThis, REGISTRY)?.[provider] === undefined) return undefined;
  return await import('@opentelemetry/api').catch(() => undefined);
}

/** Begins the work at once, within a span and timed, as far as those are on. */
export function observed<T>(
  { tracing, metrics }: ClientEnv,
  call: Call,
  work: () => Promise<T>,
): Promise<T> {
  const timed = metrics === undefined ? work : () => metrics.measure(call, work);
  return tracing === undefined ? timed() : tracing.call(call, timed);
}

/** The producer has not checked the records yet. */
export function sendOf(records: readonly { readonly topic: string }[]): Call {
  const first = records[0]?.topic;
  const topic = records.every((record) => record?.topic === first) ? first : undefined;
  return { operation: 'send', topic, count: records.length };
}

const OPERATION_TYPES = { send: 'send', append: 'send', load: 'receive', process: 'process' };

export const attributesOf = (
  operation: Call['operation'] | 'process',
  topic: string | undefined,
): OpenTelemetry.Attributes => ({
  'messaging.system': 'varve',
  'messaging.operation.name': operation,
  ...(operation !== 'handle' && { 'messaging.operation.type': OPERATION_TYPES[operation] }),
  ...(topic !== undefined && { 'messaging.destination.name': topic }),
});

export function errorTypeOf(error: unknown): string {
  const { code, name } = Object(error) as Partial<NodeJS.ErrnoException>;
  // The code of an abort's DOMException is a number.
  return typeof code === 'string' ? code : `${name ?? '_OTHER'}`;
}
