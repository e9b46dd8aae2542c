import { ApiError, Errors } from '../../model/errors.ts';
import { keyMethods } from '../../rpc/api/key-service.ts';
import { fetchMethod, produceMethod } from '../../rpc/api/log-service.ts';
import { adminMethods, groupMethods, transactionMethods } from '../../rpc/api/services.ts';
import { forwardedCaller } from '../../rpc/callers.ts';
import type { HandlerTable } from '../../rpc/method.ts';
import type { CallContext, ServerHandlers } from '../../rpc/transport.ts';

/** The path on the peer port. It differs, so that a client with the wrong port is still refused. */
export const relayedPath = (path: string): string =>
  path.replace('/varve.', '/varve.internal.relay.');

/** Only nodes reach the peer port, so the caller that they name counts. */
const believed = (context: CallContext): CallContext => ({
  ...context,
  caller: forwardedCaller(context),
});

/**
 * Serves the public API to the consoles of other nodes. Nodes can always reach each other's peer
 * ports, while the gRPC listener may need a client certificate or have an address for outsiders.
 *
 * @param grpcHandlers the handlers of the gRPC listener, once it is open
 */
export function serveRelay(
  table: HandlerTable,
  grpcHandlers: () => ServerHandlers | undefined,
): void {
  const open = (): ServerHandlers => {
    const handlers = grpcHandlers();
    if (handlers !== undefined) return handlers;
    throw new ApiError(Errors.NETWORK_EXCEPTION, 'the node is starting');
  };
  const { join: _, ...groupCalls } = groupMethods;
  for (const { path } of [adminMethods, groupCalls, transactionMethods].flatMap(Object.values)) {
    table.unary.set(relayedPath(path), async (request, context) =>
      open().unary.get(path)!(request, believed(context)),
    );
  }
  for (const { path } of [fetchMethod, produceMethod, ...Object.values(keyMethods)]) {
    table.streams.set(relayedPath(path), (stream, context) =>
      open().streams.get(path)!(stream, believed(context)),
    );
  }
}
