/**
 * The unary methods whose calls share a stream, which saves each about a millisecond of CPU. List
 * only methods with small responses: a large one would hold up those behind it, and
 * `CallContext.whenLeft` is missing on such a stream.
 */
const FREQUENT: ReadonlySet<string> = new Set([
  '/varve.v1.TransactionService/CommitTransactionOffsets',
  '/varve.v1.TransactionService/EndTransaction',
  '/varve.v1.ScheduleService/Schedule',
  '/varve.internal.v1.ControllerService/Heartbeat',
  '/varve.internal.v1.TransactionPeerService/Enlist',
  '/varve.internal.v1.TransactionPeerService/WriteMarkers',
  '/varve.internal.v1.SchedulerService/StoreScheduled',
  '/varve.internal.v1.SchedulerService/DeliverScheduled',
]);

/** How the paths begin under which a node relays the calls of clients. */
export const RELAY_PREFIX = '/varve.internal.relay.';

const SUFFIX = 'Stream';

export const isFrequent = (method: string): boolean => FREQUENT.has(method);

/** The stream is in the service of its method, so the rules of proxies and listeners cover both. */
export const streamPathOf = (path: string): string => path + SUFFIX;

/** The path whose calls a stream carries, if it is such a one. A relay's may stand for any method. */
export function callPathOf(streamPath: string): string | undefined {
  if (!streamPath.endsWith(SUFFIX)) return undefined;
  const path = streamPath.slice(0, -SUFFIX.length);
  return isFrequent(path) || path.startsWith(RELAY_PREFIX) ? path : undefined;
}
