import { anonymousCaller, type Caller } from '../../model/caller.ts';
import { adminService } from '../../rpc/generated/admin-service.ts';
import { controllerService } from '../../rpc/generated/controller-service.ts';
import type { HandlerTable, MessageCodec, Method } from '../../rpc/method.ts';
import { toBytes } from '../../rpc/plain-bytes.ts';
import {
  protoTypes,
  type RequestBudget,
  reflectedMethods,
  reflectedRequestCodec,
} from '../../rpc/protobuf/proto-codec.ts';
import {
  type ArgumentsOf,
  type ControllerNode,
  mapOperations,
  type OperationName,
  type ResultOf,
} from './controller-api.ts';
import { type Mapping, mappings } from './controller-mappings.ts';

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

const messageType = protoTypes(controllerService.file, 'varve.internal.v1');

const wireMethods: Record<OperationName, Method<object, object>> = {
  ...reflectedMethods(adminService, PEER_BUDGET),
  ...reflectedMethods(controllerService, PEER_BUDGET),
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
    path: path.replace(adminService.name, controllerService.name),
    request: mapped(mapping.request, request),
    response: mapped(mapping.response, response),
  };
});

interface Envelope {
  readonly caller?: Omit<Caller, 'signal'> | undefined;
}

export interface ForwardedRequest extends Envelope {
  readonly args: readonly unknown[];
}

const envelope = reflectedRequestCodec<Envelope>(() => messageType('Envelope'), PEER_BUDGET);

/**
 * A method whose requests name their caller. Protobuf reads two joined messages as one, so the
 * envelope is just one more field of the request, and older nodes skip it.
 */
export function forwardedMethod(name: OperationName): Method<ForwardedRequest, unknown> {
  const { request, ...method }: Method<readonly unknown[], unknown> = controllerMethods[name];
  return {
    ...method,
    request: {
      encode: ({ args, caller }) =>
        toBytes(Buffer.concat([request.encode(args), envelope.encode({ caller })])),
      decode: (bytes) => ({ args: request.decode(bytes), ...envelope.decode(bytes) }),
    },
  };
}

/**
 * Serves the methods. This node carries out a request or refuses it with NOT_CONTROLLER. It never
 * forwards requests of other nodes, so no request can go round in circles.
 */
export function serveController(table: HandlerTable, node: ControllerNode): void {
  mapOperations((name, operation) => {
    table.onCall(forwardedMethod(name), ({ args, caller }, { signal }) =>
      operation.run({ ...node, caller: { ...anonymousCaller(signal), ...caller } }, ...args),
    );
  });
}

function mapped<T>(
  { to, from }: Mapping<T>,
  { encode, decode }: MessageCodec<object>,
): MessageCodec<T> {
  return { encode: (value) => encode(to(value)), decode: (bytes) => from(decode(bytes)) };
}
