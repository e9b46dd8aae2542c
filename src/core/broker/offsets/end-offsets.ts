import { mapLimited } from '../../../base/env/concurrency.ts';
import { ApiError } from '../../../base/model/errors.ts';
import type { NodeId, TopicPartition } from '../../../base/model/ids.ts';
import type { HandlerTable, Method } from '../../../base/rpc/method.ts';
import { reflectedCodec, reflectedRequestCodec } from '../../../base/rpc/protobuf/proto-codec.ts';
import { protoTypes } from '../../../base/rpc/protobuf/proto-types.ts';
import type { Channel } from '../../../base/rpc/transport.ts';
import { type MetadataImage, topicByName } from '../../metadata/image.ts';
import type { LogEndRequest, ReplicaEnd } from '../../replication/log-ends.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import { PeerChannels } from '../peers/peer-channels.ts';
import { countRecords } from './count-records.ts';
import { PARTITIONS_AT_A_TIME } from './offsets.ts';

const messageType = protoTypes('varve/internal/v1/offsets.proto', 'varve.internal.v1');

export interface EndRequest extends TopicPartition {
  /** Asks for the `countRecords` from this offset on. */
  readonly countFrom?: number | undefined;
}

interface EndResponse {
  readonly offsets: readonly number[];
  readonly startOffsets: readonly number[];
  readonly recordCounts: readonly number[];
}

/** The call by which a broker asks a leader where its partitions end. */
export const listEndOffsets: Method<{ readonly partitions: readonly EndRequest[] }, EndResponse> = {
  path: '/varve.internal.v1.OffsetService/ListEndOffsets',
  request: reflectedRequestCodec(() => messageType('ListEndOffsetsRequest')),
  response: reflectedCodec(() => messageType('ListEndOffsetsResponse')),
};

/** The call by which a broker asks any replica where its logs end. */
export const listLogEnds: Method<
  { readonly partitions: readonly LogEndRequest[] },
  { readonly ends: readonly ReplicaEnd[] }
> = {
  path: '/varve.internal.v1.OffsetService/ListLogEnds',
  request: reflectedRequestCodec(() => messageType('ListLogEndsRequest')),
  response: reflectedCodec(() => messageType('ListLogEndsResponse')),
};

const PARTITIONS_A_CALL = 1_000;

/** The first offset that a partition keeps, and its high watermark. */
export interface OffsetRange {
  readonly start: number;
  readonly end: number;
  /** Missing without `countFrom`. */
  readonly recordCount?: number;
}

/** Undefined for a partition that this broker does not lead. */
export async function offsetRangesOf(
  replicas: ReplicaManager,
  requests: readonly EndRequest[],
): Promise<(OffsetRange | undefined)[]> {
  const counts: (() => Promise<void>)[] = [];
  const ranges = requests.map(({ topic, partition, countFrom }, at): OffsetRange | undefined => {
    const replica = replicas.partition(topic, partition);
    if (!replica?.isLed || replica.isDeleted || !replica.knowsSafeRecords) return undefined;
    const range = { start: replica.log.logStartOffset, end: replica.highWatermark };
    if (countFrom !== undefined)
      counts.push(async () => {
        ranges[at] = { ...range, recordCount: await countRecords(replica, countFrom) };
      });
    return range;
  });
  await mapLimited(counts, PARTITIONS_AT_A_TIME, (count) => count());
  return ranges;
}

/**
 * Answers both calls for other brokers. `replicas` gives undefined until the node has made its
 * broker.
 */
export function serveEndOffsets(
  table: HandlerTable,
  replicas: () => ReplicaManager | undefined,
): void {
  table.onCall(listEndOffsets, async ({ partitions }) => {
    const own = replicas();
    const ranges =
      own === undefined ? partitions.map(() => undefined) : await offsetRangesOf(own, partitions);
    return {
      offsets: ranges.map((range) => range?.end ?? -1),
      startOffsets: ranges.map((range) => range?.start ?? -1),
      recordCounts: ranges.map((range) => range?.recordCount ?? -1),
    };
  });
  table.onCall(listLogEnds, async ({ partitions }) => ({
    ends: replicas()?.logEnds(partitions) ?? [],
  }));
}

/** The broker that asks. */
export interface EndOffsetAsker {
  readonly nodeId: NodeId;
  readonly image: MetadataImage;
  /** Undefined for a partition that this broker does not lead. */
  offsetRanges(requests: readonly EndRequest[]): Promise<(OffsetRange | undefined)[]>;
}

/**
 * The offsets of partitions anywhere in the cluster, by request. Leaves out those that no leader
 * tells.
 */
export async function clusterEndOffsets(
  broker: EndOffsetAsker,
  peers: PeerChannels,
  requests: Iterable<EndRequest>,
): Promise<ReadonlyMap<EndRequest, OffsetRange>> {
  const byLeader = Map.groupBy(
    requests,
    ({ topic, partition }) =>
      topicByName(broker.image, topic)?.partitions[partition]?.leader ?? null,
  );
  const ends = new Map<EndRequest, OffsetRange>();
  await Promise.all(
    [...byLeader].map(async ([leader, led]) => {
      if (leader === null) return;
      const ranges =
        leader === broker.nodeId
          ? await broker.offsetRanges(led)
          : await ask(peers, leader, listEndOffsets, led, rangesOf);
      for (const [at, request] of led.entries()) {
        const range = ranges[at];
        if (range !== undefined && range.end >= 0) ends.set(request, range);
      }
    }),
  );
  return ends;
}

const rangesOf = ({ offsets, startOffsets, recordCounts }: EndResponse): OffsetRange[] =>
  offsets.map((end, at) => {
    const recordCount = recordCounts[at]!;
    return { start: startOffsets[at]!, end, ...(recordCount >= 0 && { recordCount }) };
  });

/**
 * Where the logs of another broker end; fewer after a failure. It opens a connection of its own:
 * elections ask just after that broker has restarted, when a pooled connection may be dead.
 */
export function askLogEnds(
  connect: (nodeId: NodeId) => Channel | undefined,
  nodeId: NodeId,
  partitions: readonly LogEndRequest[],
): Promise<ReplicaEnd[]> {
  const own = new PeerChannels(connect);
  return ask(own, nodeId, listLogEnds, partitions, ({ ends }) => ends).finally(() => own.close());
}

/** Returns the items up to the first that is missing. */
async function ask<Request, Response, Item>(
  peers: PeerChannels,
  nodeId: NodeId,
  method: Method<{ readonly partitions: readonly Request[] }, Response>,
  all: readonly Request[],
  itemsOf: (response: Response) => readonly Item[],
): Promise<Item[]> {
  const items: Item[] = [];
  try {
    for (let at = 0; at < all.length; at += PARTITIONS_A_CALL) {
      const partitions = all.slice(at, at + PARTITIONS_A_CALL);
      const answered = itemsOf(await peers.call(nodeId, method, { partitions }));
      items.push(...answered);
      // Later items would stand at the places of other requests.
      if (answered.length < partitions.length) break;
    }
  } catch (error) {
    // The broker is down.
    if (!(error instanceof ApiError)) throw error;
  }
  return items;
}
