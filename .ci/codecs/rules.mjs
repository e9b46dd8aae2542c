// Which messages get generated codecs, and what their `.proto` files cannot say: the limits of single
// fields, and the form in which the code wants a field. The limits of a whole message stand beside its
// method. src/base/rpc/README.md explains each rule.

import {
  MAX_CLAIMS,
  MAX_CURSOR_BYTES,
  MAX_ENTRIES,
  MAX_FRAME_TEXT_BYTES,
  MAX_HEADERS,
  MAX_NAME_BYTES,
} from '../../src/base/rpc/api/message-limits.ts';
import {
  MAX_ADDRESS_BYTES,
  MAX_CLUSTER_ID_BYTES,
  MAX_DETAIL_BYTES,
  MAX_DIRECTORY_ID_BYTES,
  MAX_PROCESS_ID_BYTES,
  MAX_SETTING_BYTES,
} from '../../src/core/quorum/text-limits.ts';

/** Names what a source file exports. */
const exportOf = (file) => (name) => ({ file, name });
const ids = exportOf('src/base/model/ids.ts');
const replicate = exportOf('src/core/replication/replicate-fields.ts');

const entries = { max: MAX_ENTRIES };
const recurs = { recurs: true };
const required = { required: true };
const orNegative = { negativeIsUnset: true };
const topicId = { decode: exportOf('src/base/rpc/api/topic-id.ts')('topicIdIn') };
const offset = { type: ids('Offset'), decode: ids('offset') };
const nodeId = { type: ids('NodeId'), decode: ids('nodeId') };
const epoch = { type: ids('LeaderEpoch'), decode: ids('leaderEpoch') };
const epochPlusOne = { ...epoch, decode: replicate('epochIn'), encode: replicate('epochPlusOne') };
const address = { max: MAX_ADDRESS_BYTES, what: 'an address' };
const clusterId = { max: MAX_CLUSTER_ID_BYTES, what: 'a cluster id' };
const processId = { max: MAX_PROCESS_ID_BYTES, what: 'a process id' };
const frameText = { max: MAX_FRAME_TEXT_BYTES };
const cursor = { max: MAX_CURSOR_BYTES };

export const files = {
  'varve/v1/error.proto': {
    folder: 'src/base/rpc/generated/varve/v1',
    hasTypes: true,
  },

  'varve/v1/admin.proto': {
    folder: 'src/base/rpc/generated/varve/v1',
    hasTypes: true,
    roots: ['GetCapabilities', 'DescribeTopics', 'AllocateProducerId'].flatMap((call) => [
      `${call}Request`,
      `${call}Response`,
    ]),
  },

  'varve/v1/log.proto': {
    folder: 'src/base/rpc/generated/varve/v1',
    roots: ['ProduceRequest', 'ProduceResponse', 'FetchRequest', 'FetchResponse'],
    enums: ['Acks', 'IsolationLevel'],
    names: { Record: 'PlainRecord', Header: 'PlainHeader' },
    fields: {
      ProduceRequest: { partitions: entries, transactionalId: { emptyIsUnset: true } },
      ProducePartition: {
        topicId,
        records: { lent: true },
        plainRecords: { ...entries, lazy: true },
      },
      Record: {
        headers: { max: MAX_HEADERS, refusal: `a record has more than ${MAX_HEADERS} headers` },
      },
      Header: { key: recurs },
      ProduceResponse: { partitions: entries },
      FetchRequest: { positions: entries, stops: entries, windowUpdates: entries },
      FetchPosition: { topicId, leaderEpoch: orNegative, lastEpoch: orNegative },
      FetchResponse: { partitions: entries },
      FetchedPartition: {
        records: { pieces: true },
        resumeOffset: orNegative,
        preferredReplicaId: orNegative,
        nextOffset: orNegative,
      },
    },
    omittable: {
      ProduceRequest: ['transactionalId'],
      ProducePartition: ['plainRecords', 'partitionCount'],
      FetchRequest: { from: 'plainRecords' },
      FetchPosition: ['lastEpoch', 'clientRack'],
      FetchedPartition: { from: 'plainRecords' },
    },
  },

  'varve/v1/key.proto': {
    folder: 'src/base/rpc/generated/varve/v1',
    hasTypes: true,
    heapObjects: 2,
    roots: ['AppendRequest', 'AppendResponse', 'ReadKeyRequest', 'ReadKeyResponse'],
    fields: {
      AppendRequest: { appends: entries },
      KeyAppend: { topic: recurs, topicId: recurs },
      KeyHeader: { key: recurs },
      AppendResponse: { appends: entries },
      ReadKeyRequest: { reads: entries, withdrawn: entries },
      KeyRead: { topic: recurs, topicId: recurs },
      ReadKeyResponse: { reads: entries },
    },
  },

  'varve/v1/queue.proto': {
    folder: 'src/base/rpc/generated/varve/v1',
    heapObjects: 2,
    roots: ['WorkRequest', 'WorkResponse'],
    enums: ['AcknowledgeType'],
    names: { Job: 'DeliveredJob', Partition: 'PartitionClaims' },
    fields: {
      WorkRequest: { acknowledgements: entries, accepted: entries },
      Claims: {
        partitions: {
          max: MAX_CLAIMS,
          countsAs: 'lockIds',
          refusal: `a worker claims more than ${MAX_CLAIMS} jobs`,
        },
      },
      Partition: { topic: recurs, lockIds: { max: MAX_CLAIMS } },
      Job: { topic: recurs, record: { emptyIfAbsent: true } },
      JobRun: { topic: recurs },
    },
    omittable: { WorkRequest: { from: 'workerId' }, Acknowledgement: ['stack'] },
  },

  'varve/v1/schedule.proto': {
    folder: 'src/base/rpc/generated/varve/v1',
    hasTypes: true,
    heapObjects: 2,
    roots: ['ScheduleRequest'],
    fields: {
      ScheduleRequest: { topic: recurs, topicId, entries },
      ScheduleHeader: { key: recurs },
    },
  },

  'varve/records/v1/records.proto': {
    folder: 'src/base/rpc/generated/varve/records/v1',
    hasTypes: true,
    heapObjects: 2,
    roots: ['SendRequest', 'SendResponse', 'ReadResponse', 'ConsumeResponse', 'TakeResponse'],
    fields: {
      Header: { key: recurs },
      Record: { topic: recurs },
      SendRequest: { topic: { max: MAX_NAME_BYTES }, id: { max: MAX_NAME_BYTES } },
      SendResponse: { nextId: { max: MAX_NAME_BYTES } },
      ReadResponse: { cursor },
      ConsumeResponse: { cursor },
      TakeResponse: { cursor },
    },
  },

  'varve/internal/v1/multiplex.proto': {
    folder: 'src/base/rpc/generated/varve/internal/v1',
    roots: ['CarrierFrame'],
    enums: ['FrameKind'],
    fields: {
      CarrierFrame: {
        id: { tagName: 'ID_TAG' },
        message: { tagName: 'MESSAGE_TAG' },
        path: frameText,
        onBehalfOf: frameText,
        detail: frameText,
        reason: frameText,
      },
    },
  },

  'varve/internal/v1/replication.proto': {
    folder: 'src/core/replication/generated',
    roots: ['ReplicateRequest', 'ReplicateResponse'],
    fields: {
      ReplicateRequest: {
        creditBytes: { decode: replicate('creditIn') },
        round: { emptyIsUnset: true },
      },
      Subscriber: {
        nodeId,
        brokerEpoch: { type: ids('BrokerEpoch'), decode: ids('brokerEpoch') },
        leaderId: nodeId,
      },
      ReplicaPosition: {
        topicId: { decode: replicate('wholeTopicId') },
        leaderEpoch: epoch,
        nextOffset: offset,
        lastEpochPlusOne: { ...epochPlusOne, name: 'lastEpoch' },
        flushedOffset: offset,
        logStartOffset: offset,
      },
      ReplicaProgress: { flushedOffset: offset, logStartOffset: offset },
      ReplicateResponse: { round: { emptyIsUnset: true } },
      ReplicaPush: {
        highWatermark: offset,
        logStartOffset: offset,
        records: { pieces: true },
        markerOffset: offset,
        arrivals: {
          type: replicate('SentArrivals'),
          decode: replicate('arrivalsIn'),
          encode: replicate('arrivalsBytes'),
        },
      },
      Divergence: { epochPlusOne: { ...epochPlusOne, name: 'epoch' }, endOffset: offset },
    },
    omittable: {
      ReplicateRequest: ['subscriber', 'round'],
      ReplicateResponse: ['round'],
      ReplicaPush: ['divergence', 'arrivals', 'tombstonesFrom'],
    },
  },

  'varve/internal/v1/raft.proto': {
    folder: 'src/core/quorum/generated',
    roots: [
      'ExchangeRequest',
      'Frame',
      'ExchangeResponse',
      'IntroduceRequest',
      'IntroduceResponse',
    ],
    enums: ['EntryKind'],
    names: { Setting: 'NodeSetting' },
    fields: {
      // Each is named after the kind of its Raft message.
      Frame: {
        voteAnswer: { name: 'vote-answer' },
        appendAnswer: { name: 'append-answer' },
        appendRefusal: { name: 'append-refusal' },
        heartbeatAnswer: { name: 'heartbeat-answer' },
        snapshotChunk: { name: 'snapshot-chunk' },
        snapshotAnswer: { name: 'snapshot-answer' },
        timeoutNow: { name: 'timeout-now' },
      },
      Member: { id: nodeId, directoryId: { max: MAX_DIRECTORY_ID_BYTES, what: 'a directory id' } },
      Hello: { clusterId, from: required, to: required, address, processId },
      EntryChecksum: { epoch },
      Setting: {
        key: { max: MAX_SETTING_BYTES, what: 'the key of a setting' },
        value: { max: MAX_SETTING_BYTES, what: 'the value of a setting' },
      },
      LogEnd: { epoch },
      ExchangeResponse: { detail: { max: MAX_DETAIL_BYTES, what: 'a detail' } },
      Position: { epoch },
      Vote: { epoch, last: required },
      VoteAnswer: { epoch },
      Entry: { epoch },
      Append: { epoch, prev: required },
      AppendAnswer: { epoch },
      AppendRefusal: { epoch, hint: required },
      Heartbeat: { epoch },
      HeartbeatAnswer: { epoch },
      Snapshot: { last: required, configuration: required },
      SnapshotChunk: { epoch, snapshot: required },
      SnapshotAnswer: { epoch },
      TimeoutNow: { epoch },
      Introduction: { self: required, clusterId, address, processId },
      ListedVoter: { id: nodeId, address },
      FormedCluster: { clusterId, initial: required, current: required },
      Leader: { id: nodeId, address },
      IntroduceRequest: { introduction: required },
      IntroduceResponse: {
        introduction: required,
        refusal: { max: MAX_DETAIL_BYTES, what: 'a refusal' },
      },
    },
    omittable: { Frame: { from: 'hello' }, Position: ['checksum'] },
  },
};
