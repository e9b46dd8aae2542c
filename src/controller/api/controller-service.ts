import type { HandlerTable, MessageCodec, Method } from '../../rpc/method.ts';
import {
  protoTypes,
  type RequestBudget,
  reflectedCodec,
  reflectedRequestCodec,
} from '../../rpc/protobuf/proto-codec.ts';
import {
  type ControllerApi,
  type ControllerNode,
  type Mapping,
  mapOperations,
  type OperationName,
} from './controller-api.ts';

type MethodOf<Call> = Call extends (...args: infer Args) => Promise<infer Result>
  ? Method<Args, Result>
  : never;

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

const messageType = protoTypes('varve/internal/v1/controller.proto', 'varve.internal.v1');

/** `varve.internal.v1.ControllerService`. A request has the arguments of the operation. */
export const controllerMethods: {
  readonly [Name in OperationName]: MethodOf<ControllerApi[Name]>;
} = mapOperations((name, { request, response }) => {
  const rpc = name[0]!.toUpperCase() + name.slice(1);
  return {
    path: `/varve.internal.v1.ControllerService/${rpc}`,
    request: mapped(
      request,
      reflectedRequestCodec(() => messageType(`${rpc}Request`), PEER_BUDGET),
    ),
    response: mapped(
      response,
      reflectedCodec(() => messageType(`${rpc}Response`)),
    ),
  };
});

/**
 * Serves the methods. This node carries out a request or refuses it with NOT_CONTROLLER. It never
 * forwards requests of other nodes, so no request can go round in circles.
 */
export function serveController(table: HandlerTable, node: ControllerNode): void {
  mapOperations((name, operation) => {
    const method: Method<readonly unknown[], unknown> = controllerMethods[name];
    table.onCall(method, (args) => operation.run(node, ...args));
  });
}

function mapped<T>(
  { to, from }: Mapping<T>,
  { encode, decode }: MessageCodec<object>,
): MessageCodec<T> {
  return { encode: (value) => encode(to(value)), decode: (bytes) => from(decode(bytes)) };
}
