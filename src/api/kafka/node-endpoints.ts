import { array, type Field, type Fields, int32, type MessageOf, string } from './fields.ts';
import type { KafkaEndpoint, RequestContext } from './request-context.ts';

export interface NodeEndpointFields extends Fields {
  readonly nodeId: Field<number>;
  readonly host: Field<string>;
  readonly port: Field<number>;
  readonly rack: Field<string | null>;
}

/**
 * The field with the addresses of the leaders that a response names (KIP-951). It saves clients a
 * metadata request.
 */
export const nodeEndpoints = (range: string): Field<readonly MessageOf<NodeEndpointFields>[]> => {
  const fields: NodeEndpointFields = {
    nodeId: int32(range),
    host: string(range),
    port: int32(range),
    rack: string(range, { nullable: range, default: null }),
  };
  return array(range, fields, { tag: 0 });
};

/** The fields that messages use to describe a broker. */
export const brokerOf = ({
  nodeId,
  host,
  port,
  rack,
}: KafkaEndpoint): MessageOf<NodeEndpointFields> => ({
  nodeId,
  host,
  port,
  rack: rack === '' ? null : rack,
});

/**
 * The broker that clients are told is the controller. Any broker will do, as each forwards changes
 * of the cluster to the active controller. The controller itself may be no broker, or may have no
 * listener that the client can reach.
 */
export function controllerOf({
  broker,
  endpoints,
}: Pick<RequestContext, 'broker' | 'endpoints'>): number {
  const reachable = endpoints().map(({ nodeId }) => nodeId);
  const cluster = broker.describeCluster();
  const wanted = [cluster.controllerId, cluster.nodeId].find((id) => reachable.includes(id));
  return wanted ?? reachable[0] ?? -1;
}

/** Responses that may name the current leader of each partition. */
type Responses = readonly {
  readonly [of in 'partitionResponses' | 'partitions']?: readonly {
    readonly currentLeader: { readonly leaderId: number } | null;
  }[];
}[];

/** The addresses of all leaders that the responses name. */
export function leaderEndpoints(
  responses: Responses,
  { endpoints }: RequestContext,
): readonly MessageOf<NodeEndpointFields>[] {
  const leaders = new Set<number>();
  for (const { partitions = [], partitionResponses = partitions } of responses) {
    for (const { currentLeader } of partitionResponses) {
      if (currentLeader !== null) leaders.add(currentLeader.leaderId);
    }
  }
  if (leaders.size === 0) return [];
  return endpoints()
    .filter(({ nodeId }) => leaders.has(nodeId))
    .map(brokerOf);
}
