import { CorruptError } from '../../../base/codec/reader.ts';
import { errorByCode } from '../../../base/model/errors.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import type { AdminMethods, BackupMethods } from '../../../base/rpc/api/services.ts';
import type { ControllerService } from '../../../base/rpc/generated/varve/internal/v1/controller.ts';
import type { Method } from '../../../base/rpc/method.ts';
import type { MethodsOf } from '../../../base/rpc/protobuf/proto-codec.ts';
import type { ArgumentsOf, OperationName, ResultOf } from './controller-api.ts';
import * as codecs from './controller-codecs.ts';

/** Converts a value to a message and back. `from` throws `CorruptError`. */
export interface Mapping<T, Message = object> {
  to(value: T): Message;
  from(message: Message): T;
}

/** An operation uses the internal messages of its name if there are any, else the public ones. */
type ControllerMethods = MethodsOf<ControllerService>;
type WireMethods = ControllerMethods & BackupMethods & Omit<AdminMethods, keyof ControllerMethods>;

/** The operations whose arguments and results are not their messages. */
type MappedName = {
  [Name in OperationName]: WireMethods[Name] extends Method<infer Request, infer Response>
    ? Method<[Request], Response> extends Method<ArgumentsOf<Name>, ResultOf<Name>>
      ? never
      : Name
    : never;
}[OperationName];

type Mappings = {
  readonly [Name in MappedName]: WireMethods[Name] extends Method<infer Request, infer Response>
    ? {
        readonly request: Mapping<ArgumentsOf<Name>, Request>;
        readonly response: Mapping<ResultOf<Name>, Response>;
      }
    : never;
};

const nothing: Mapping<void, Record<string, never>> = { to: () => ({}), from: () => undefined };
const noArguments: Mapping<[], Record<string, never>> = { to: () => ({}), from: () => [] };
const node: Mapping<[NodeId], { readonly nodeId: number }> = {
  to: ([id]) => ({ nodeId: id }),
  from: ({ nodeId }) => [codecs.nodeIdOf(nodeId)],
};

/** An operation that names a node and returns nothing. */
const ofNode = { request: node, response: nothing };
const configChanges = {
  request: checked(codecs.toConfigChanges, codecs.fromConfigChanges),
  response: topics(codecs.toTopicResult, codecs.fromChangedTopic),
};

/** How these operations travel. Nodes of 0.5.0 read and write the same messages. */
export const mappings: Mappings = {
  createTopics: {
    request: checked(codecs.toNewTopic, codecs.fromNewTopic),
    response: topics(codecs.toTopicResult, codecs.fromCreatedTopic),
  },
  deleteTopics: {
    request: {
      to: ([choices, kept]) => ({ topics: choices, kept }),
      from: (request) => [request.topics.map(codecs.fromTopicChoice), request.kept],
    },
    response: topics(codecs.toTopicResult, codecs.fromDeletedTopic),
  },
  createPartitions: {
    request: checked(codecs.toNewPartitions, codecs.fromNewPartitions),
    response: topics(codecs.toTopicResult, codecs.fromChangedTopic),
  },
  alterTopicConfigs: configChanges,
  alterGroupConfigs: configChanges,
  alterBrokerConfigs: configChanges,
  registerBroker: {
    request: {
      to: ([registration]) => registration,
      from: (request) => [codecs.fromRegistration(request)],
    },
    response: {
      to: (epoch) => ({ brokerEpoch: epoch }),
      from: ({ brokerEpoch }) => codecs.brokerEpochOf(brokerEpoch),
    },
  },
  heartbeat: {
    request: {
      to: ([beat]) => ({ conflicts: [], ...beat }),
      from: (request) => [codecs.fromHeartbeat(request)],
    },
    response: {
      to: (response) => ({ otherClocksMs: [], ...response }),
      from: (response) => response,
    },
  },
  changeIsr: {
    request: {
      to: ([request]) => request,
      from: (request) => [codecs.fromIsrRequest(request)],
    },
    response: {
      to: (errors) => ({ errorCodes: errors.map(({ code }) => code) }),
      from: ({ errorCodes }) => errorCodes.map(errorByCode),
    },
  },
  handOver: {
    request: {
      to: ([leader, all]) => ({ nodeId: leader, handOvers: all.map(codecs.toHandOver) }),
      from: (request) => [
        codecs.nodeIdOf(request.nodeId),
        request.handOvers.map(codecs.fromHandOver),
      ],
    },
    response: nothing,
  },
  allocateProducerIds: {
    request: {
      to: ([count]) => ({ count }),
      from: ({ count }) => {
        if (count < 1) throw new CorruptError(`${count} producer ids are asked for`);
        return [count];
      },
    },
    response: {
      to: (first) => ({ firstProducerId: first }),
      from: ({ firstProducerId }) => codecs.producerIdOf(firstProducerId),
    },
  },
  reassignPartitions: {
    request: {
      to: ([{ partitions, topics, drained, isPlanned }, validateOnly = false]) => ({
        isPlanned,
        topics,
        drainedIds: drained,
        validateOnly,
        partitions: partitions.map(({ replicas, ...each }) => ({ ...each, replicaIds: replicas })),
      }),
      from: (request) => [
        {
          partitions: request.partitions.map(({ replicaIds, ...each }) => ({
            ...each,
            replicas: replicaIds,
          })),
          topics: request.topics,
          ...(request.isPlanned && { isPlanned: true }),
          drained: request.drainedIds.map(codecs.nodeIdOf),
        },
        request.validateOnly,
      ],
    },
    response: {
      to: codecs.toReassigned,
      from: ({ partitions }) =>
        partitions.map(({ replicaIds, topic, partition, error }) => ({
          topic,
          partition,
          replicas: replicaIds.map(codecs.nodeIdOf),
          ...codecs.errorOf({ error }),
        })),
    },
  },
  electLeaders: {
    request: {
      to: ([{ partitions, isUnclean, rankings = [], withoutWitness }]) => ({
        withoutWitness,
        partitions,
        unclean: isUnclean,
        rankings: rankings.map(({ topic, partition, replicas, waitingEpoch }) => ({
          topic,
          partition,
          replicaIds: replicas,
          waitingEpoch,
        })),
      }),
      from: ({ partitions, unclean, rankings, withoutWitness }) => [
        {
          ...(withoutWitness && { withoutWitness }),
          partitions,
          isUnclean: unclean,
          rankings: rankings.map(({ replicaIds, ...each }) => ({
            ...each,
            replicas: replicaIds.map(codecs.nodeIdOf),
          })),
        },
      ],
    },
    response: {
      to: codecs.toElected,
      from: ({ partitions }) =>
        partitions.map(({ topic, partition, leaderId, error }) => ({
          topic,
          partition,
          leader: leaderId < 0 ? null : codecs.nodeIdOf(leaderId),
          ...codecs.errorOf({ error }),
        })),
    },
  },
  unregisterBroker: ofNode,
  upgradeCluster: {
    request: {
      to: ([validateOnly = false, level = 0]) => ({ validateOnly, level }),
      from: ({ validateOnly, level }) => [validateOnly, level || undefined],
    },
    response: { to: (upgraded) => upgraded, from: (upgraded) => upgraded },
  },
  replaceBroker: ofNode,
  currentPosition: {
    request: noArguments,
    response: {
      to: (position) => ({ position }),
      from: ({ position }) => codecs.fromZero(position, 'a position'),
    },
  },
  describeQuorum: {
    request: noArguments,
    response: {
      to: codecs.toQuorumDescription,
      from: codecs.fromQuorumDescription,
    },
  },
  addVoter: ofNode,
  removeVoter: {
    request: {
      to: ([id, force]) => ({ nodeId: id, force }),
      from: ({ nodeId, force }) => [codecs.nodeIdOf(nodeId), force],
    },
    response: nothing,
  },
  transferLeadership: ofNode,
};

/** A list of topics, and whether the request is only validated. */
function checked<T, Message>(
  to: (value: T) => Message,
  from: (message: Message) => T,
): Mapping<
  [topics: readonly T[], validateOnly: boolean],
  { readonly topics: readonly Message[]; readonly validateOnly: boolean }
> {
  return {
    to: ([values, validateOnly = false]) => ({ topics: values.map(to), validateOnly }),
    from: (request) => [request.topics.map(from), request.validateOnly],
  };
}

function topics<T, Message>(
  to: (value: T) => Message,
  from: (message: Message) => T,
): Mapping<T[], { readonly topics: readonly Message[] }> {
  return {
    to: (all) => ({ topics: all.map(to) }),
    from: (response) => response.topics.map(from),
  };
}
