import { ApiError, Errors } from '../../base/model/errors.ts';
import { keyMethods } from '../../base/rpc/api/key-service.ts';
import { fetchMethod, produceMethod } from '../../base/rpc/api/log-service.ts';
import { adminMethods, groupMethods, transactionMethods } from '../../base/rpc/api/services.ts';
import { forwardedCaller } from '../../base/rpc/callers.ts';
import type { HandlerTable } from '../../base/rpc/method.ts';
import type { CarrierDeps } from '../../base/rpc/multiplex/carrier.ts';
import { RELAY_PREFIX } from '../../base/rpc/multiplex/frequent-calls.ts';
import { demultiplex } from '../../base/rpc/multiplex/multiplexer.ts';
import type { CallContext, ServerHandlers } from '../../base/rpc/transport.ts';

// Paths on the peer port differ, so that a client with the wrong port is still refused.

/** These carry any method. The header that names the caller names the method, too. */
const ANY = { unary: `${RELAY_PREFIX}Relay/Call`, streams: `${RELAY_PREFIX}Relay/Stream` } as const;

/** Carries other streams of the relay. */
export const CARRIER: string = `${RELAY_PREFIX}Relay/Carry`;

const ownPaths = (methods: readonly { readonly path: string }[]): ReadonlyMap<string, string> =>
  new Map(methods.map(({ path }) => [path, path.replace('/varve.', RELAY_PREFIX)]));
const { join: _, ...groupCalls } = groupMethods;
/** These methods have a path of their own, as nodes of 0.5.0 send them there. */
const OWN = {
  unary: ownPaths([adminMethods, groupCalls, transactionMethods].flatMap(Object.values)),
  streams: ownPaths([fetchMethod, produceMethod, ...Object.values(keyMethods)]),
};

export const isRelayed = (path: string): boolean => path.startsWith(RELAY_PREFIX);

/** How a call or stream of the public API is sent to a relay. */
export function relayed(
  kind: 'unary' | 'streams',
  method: string,
  onBehalfOf: string,
): { readonly path: string; readonly onBehalfOf: string } {
  const path = OWN[kind].get(method);
  if (path !== undefined) return { path, onBehalfOf };
  return { path: ANY[kind], onBehalfOf: `${onBehalfOf}&method=${method}` };
}

const methodOf = ({ onBehalfOf }: CallContext): string =>
  new URLSearchParams(onBehalfOf).get('method') ?? '';

/** Only nodes reach the peer port, so the caller that they name counts. */
function believed(context: CallContext): CallContext {
  const caller = forwardedCaller(context);
  return { ...context, caller, peer: caller.host || context.peer };
}

/**
 * Serves the whole public API to other nodes. Nodes can always reach each other's peer ports, while
 * the gRPC listener may need a client certificate or have an address for outsiders.
 *
 * @param grpcHandlers the handlers of the gRPC listener, once it is open
 */
export function serveRelay(
  table: HandlerTable,
  grpcHandlers: () => ServerHandlers | undefined,
): void {
  for (const [method, path] of [...OWN.unary, [undefined, ANY.unary] as const]) {
    table.unary.set(path, async (request, context) =>
      handlerIn(grpcHandlers()?.unary, method ?? methodOf(context))(request, believed(context)),
    );
  }
  for (const [method, path] of [...OWN.streams, [undefined, ANY.streams] as const]) {
    table.streams.set(path, (stream, context) =>
      handlerIn(grpcHandlers()?.streams, method ?? methodOf(context))(stream, believed(context)),
    );
  }
}

/** Serves the streams of the relay inside `CARRIER`, too. Call it after `serveRelay`. */
export function serveCarriers(table: HandlerTable, deps: CarrierDeps): void {
  const handlers = new Map([...table.streams].filter(([path]) => isRelayed(path)));
  table.streams.set(CARRIER, (wire, context) => demultiplex(wire, context, handlers, deps));
}

function handlerIn<T>(handlers: ReadonlyMap<string, T> | undefined, method: string): T {
  if (handlers === undefined) throw new ApiError(Errors.NETWORK_EXCEPTION, 'the node is starting');
  const handler = handlers.get(method);
  if (handler !== undefined) return handler;
  throw new ApiError(Errors.UNSUPPORTED_VERSION, `the node does not know the method ${method}`);
}
