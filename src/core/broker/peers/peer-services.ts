import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import type { RepairService } from '../../../base/rpc/generated/varve/internal/v1/repair.ts';
import type { SeedService } from '../../../base/rpc/generated/varve/internal/v1/tier.ts';
import type { TransactionPeerService } from '../../../base/rpc/generated/varve/internal/v1/transaction_peer.ts';
import type { HandlerTable, Method } from '../../../base/rpc/method.ts';
import {
  type MethodsOf,
  type RequestBudget,
  reflectedMethods,
} from '../../../base/rpc/protobuf/proto-codec.ts';
import type { TopicImage } from '../../metadata/image.ts';
import { MAX_PARTITIONS } from '../../transaction/transaction-rules.ts';
import type { PeerChannels } from './peer-channels.ts';

const MIB = 1024 * 1024;

export const budgetOf = (maxMiB: number, slackMiB: number): RequestBudget => ({
  maxBytes: maxMiB * MIB,
  maxFields: 16,
  heapBytes: (messageBytes) => slackMiB * MIB + 4 * messageBytes,
});

/**
 * Each partition and each marker is a field. The space beyond the limit lets the coordinator say
 * what is wrong.
 */
export const transactionPeerMethods: MethodsOf<TransactionPeerService> = reflectedMethods(
  'varve/internal/v1/transaction_peer.proto',
  { ...budgetOf(16, 32), maxFields: 2 * MAX_PARTITIONS },
);

export const repairPeerMethods: MethodsOf<RepairService> = reflectedMethods(
  'varve/internal/v1/repair.proto',
);

export const replicaSnapshotPeerMethods: MethodsOf<SeedService> = reflectedMethods(
  'varve/internal/v1/tier.proto',
);

type Calls = Record<string, (request: unknown) => Promise<unknown>>;

const entriesOf = (methods: object): [string, Method<unknown, unknown>][] =>
  Object.entries(methods);

/** Answers other brokers. `local` gives undefined until the node has made its broker. */
export function servePeers<Service>(
  table: HandlerTable,
  methods: MethodsOf<Service>,
  local: () => NoInfer<Service> | undefined,
): void {
  for (const [name, method] of entriesOf(methods)) {
    table.onCall(method, async (request) => {
      const service = local();
      if (service === undefined) throw new ApiError(Errors.NOT_COORDINATOR, 'the node is starting');
      return await (service as Calls)[name]!(request);
    });
  }
}

export interface PeerDeps {
  readonly nodeId: NodeId;
  readonly peerChannels: PeerChannels;
}

/** Brings the calls of a service to any broker, also to this one. */
export class Peers<Service> {
  readonly #methods: MethodsOf<Service>;
  readonly #local: Service;
  readonly #deps: PeerDeps;

  constructor(methods: MethodsOf<Service>, local: Service, deps: PeerDeps) {
    this.#methods = methods;
    this.#local = local;
    this.#deps = deps;
  }

  /** All its methods reject with `ApiError`. */
  at(nodeId: NodeId): Service {
    if (nodeId === this.#deps.nodeId) return this.#local;
    const calls: Calls = {};
    for (const [name, method] of entriesOf(this.#methods))
      calls[name] = (request) => this.#deps.peerChannels.call(nodeId, method, request);
    return calls as Service;
  }

  /** @throws ApiError LEADER_NOT_AVAILABLE */
  atLeader({ name, partitions }: TopicImage, partition: number): Service {
    const leader = partitions[partition]?.leader ?? null;
    if (leader !== null) return this.at(leader);
    throw new ApiError(Errors.LEADER_NOT_AVAILABLE, `${name}-${partition} has no leader`);
  }
}
