import { Errors } from '../../../base/model/errors.ts';
import { parseAddress } from '../../../base/rpc/address.ts';
import type { ClusterView } from '../../../core/broker/use-cases/cluster.ts';
import type { QuorumMember } from '../../../core/controller/api/quorum-api.ts';
import { type Api, api } from '../api.ts';
import { array, int16, int32, int64, string, uint16, uuid } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import { NO_UUID } from '../wire-types.ts';

const request = {
  topics: array('0+', {
    topicName: string('0+'),
    partitions: array('0+', { partitionIndex: int32('0+') }),
  }),
};

const replicaState = {
  replicaId: int32('0+'),
  replicaDirectoryId: uuid('2+'),
  logEndOffset: int64('0+'),
  lastFetchTimestamp: int64('1+', { default: -1 }),
  lastCaughtUpTimestamp: int64('1+', { default: -1 }),
};

const response = {
  errorCode: int16('0+'),
  errorMessage: string('2+', { nullable: '2+' }),
  topics: array('0+', {
    topicName: string('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      errorCode: int16('0+'),
      errorMessage: string('2+', { nullable: '2+' }),
      leaderId: int32('0+'),
      leaderEpoch: int32('0+'),
      highWatermark: int64('0+'),
      currentVoters: array('0+', replicaState),
      observers: array('0+', replicaState),
    }),
  }),
  nodes: array('2+', {
    nodeId: int32('2+'),
    listeners: array('2+', { name: string('2+'), host: string('2+'), port: uint16('2+') }),
  }),
};

/** Kafka's name for the log of the metadata. */
const METADATA_TOPIC = '__cluster_metadata';

/** Reports the members of the controller quorum, which keeps the metadata. */
export const describeQuorum: Api = api(
  { key: 55, name: 'DescribeQuorum', versions: '0-2', flexible: '0+', request, response },
  async ({ topics }, { broker }) => {
    const nobody = { leaderId: -1, leaderEpoch: -1, highWatermark: -1 };
    const nothing = { ...nobody, currentVoters: [], observers: [] };
    try {
      const { leaderId, leaderEpoch, commitIndex, members } = await broker.describeQuorum();
      const ofRole = (role: QuorumMember['role']) =>
        members.filter((member) => member.role === role).map(stateOf);
      const quorum = {
        leaderId: leaderId ?? -1,
        leaderEpoch,
        highWatermark: commitIndex,
        currentVoters: ofRole('voter'),
        observers: ofRole('learner'),
      };
      return {
        ...errorFields(undefined),
        nodes: members.flatMap((member) => nodeOf(member, broker.describeCluster())),
        topics: topics.map(({ topicName, partitions }) => ({
          topicName,
          partitions: partitions.map(({ partitionIndex }) => {
            const isIt = topicName === METADATA_TOPIC && partitionIndex === 0;
            const error = isIt ? Errors.NONE : Errors.UNKNOWN_TOPIC_OR_PARTITION;
            return {
              partitionIndex,
              errorCode: error.code,
              errorMessage: null,
              ...(isIt ? quorum : nothing),
            };
          }),
        })),
      };
    } catch (thrown) {
      return { ...errorFields(outcomeOf(thrown)), topics: [], nodes: [] };
    }
  },
);

function stateOf({ nodeId, directoryId, matchIndex }: QuorumMember) {
  const id = Buffer.from(directoryId, 'base64url');
  return {
    replicaId: nodeId,
    replicaDirectoryId: id.length === NO_UUID.length ? id : NO_UUID,
    logEndOffset: matchIndex ?? -1,
    lastFetchTimestamp: -1,
    lastCaughtUpTimestamp: -1,
  };
}

/** Where a voter listens for the others. A node that runs alone has no such listener. */
function nodeOf({ nodeId, role }: QuorumMember, { brokers }: ClusterView) {
  if (role !== 'voter') return [];
  const address = brokers.find((each) => each.nodeId === nodeId)?.peerAddress;
  return [{ nodeId, listeners: address ? [{ name: 'PEER', ...parseAddress(address) }] : [] }];
}
