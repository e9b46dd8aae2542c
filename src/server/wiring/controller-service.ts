import type { AdminMethods, BackupMethods } from '../../base/rpc/api/services.ts';
import { forwardedCaller } from '../../base/rpc/callers.ts';
import type { ControllerService } from '../../base/rpc/generated/varve/internal/v1/controller.ts';
import type { HandlerTable, MessageCodec, Method } from '../../base/rpc/method.ts';
import {
  type MethodsOf,
  type RequestBudget,
  reflectedMethods,
} from '../../base/rpc/protobuf/proto-codec.ts';
import type {
  ArgumentsOf,
  ControllerNode,
  OperationName,
  ResultOf,
} from '../../core/controller/api/controller-api.ts';
import { type Mapping, mappings } from '../../core/controller/api/controller-mappings.ts';
import { contextOf } from '../../core/controller/api/rehearsing-node.ts';
import { mapOperations } from './operations.ts';

const MIB = 1024 * 1024;

/**
 * The limits for requests from other nodes. Those have checked what their clients sent. The largest
 * request assigns the replicas of ten thousand partitions.
 */
const PEER_BUDGET: RequestBudget = {
  maxBytes: 4 * MIB,
  maxFields: 20_000,
  heapBytes: (messageBytes) => 4 * MIB + 16 * messageBytes,
};

const wireMethods: Record<OperationName, Method<object, object>> = {
  ...reflectedMethods<AdminMethods>('varve/v1/admin.proto', PEER_BUDGET),
  ...reflectedMethods<BackupMethods>('varve/v1/backup.proto', PEER_BUDGET),
  ...reflectedMethods<MethodsOf<ControllerService>>(
    'varve/internal/v1/controller.proto',
    PEER_BUDGET,
  ),
};

/** For an operation that takes its request and returns its response as they are. */
const UNMAPPED: {
  readonly request: Mapping<readonly unknown[]>;
  readonly response: Mapping<unknown>;
} = {
  request: { to: ([request]) => request as object, from: (request) => [request] },
  response: { to: (response) => response as object, from: (response) => response },
};

/** `varve.internal.v1.ControllerService`. A request has the arguments of the operation. */
export const controllerMethods: {
  readonly [Name in OperationName]: Method<ArgumentsOf<Name>, ResultOf<Name>>;
} = mapOperations((name) => {
  const { path, request, response } = wireMethods[name];
  const mapping = (mappings as Partial<Record<OperationName, typeof UNMAPPED>>)[name] ?? UNMAPPED;
  return {
    path: path.replace(/varve\.v1\.\w+Service/, 'varve.internal.v1.ControllerService'),
    request: mapped(mapping.request, request),
    response: mapped(mapping.response, response),
  };
});

/**
 * Serves the methods. This node carries out a request or refuses it with NOT_CONTROLLER. It never
 * forwards requests of other nodes, so no request can go round in circles.
 */
export function serveController(table: HandlerTable, node: ControllerNode): void {
  mapOperations((name, operation) => {
    const method: Method<readonly unknown[], unknown> = controllerMethods[name];
    table.onCall(method, (args, context) =>
      operation.run(contextOf(node, forwardedCaller(context)), ...args),
    );
  });
}

function mapped<T>(
  { to, from }: Mapping<T>,
  { encode, decode }: MessageCodec<object>,
): MessageCodec<T> {
  return { encode: (value) => encode(to(value)), decode: (bytes) => from(decode(bytes)) };
}
