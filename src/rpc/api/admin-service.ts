import type { Method } from '../method.ts';
import { protoTypes, reflectedCodec, reflectedRequestCodec } from '../protobuf/proto-codec.ts';
import type {
  AddVoterRequest,
  AddVoterResponse,
  AllocateProducerIdRequest,
  AllocateProducerIdResponse,
  AlterBrokerConfigsRequest,
  AlterBrokerConfigsResponse,
  AlterConfigsRequest,
  AlterConfigsResponse,
  BeginPartitionAnewRequest,
  BeginPartitionAnewResponse,
  CreatePartitionsRequest,
  CreatePartitionsResponse,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  DescribeBrokerConfigsRequest,
  DescribeBrokerConfigsResponse,
  DescribeClusterRequest,
  DescribeClusterResponse,
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  DescribeQuorumRequest,
  DescribeQuorumResponse,
  DescribeReplicasRequest,
  DescribeReplicasResponse,
  DescribeTopicsRequest,
  DescribeTopicsResponse,
  ElectLeadersRequest,
  ElectLeadersResponse,
  GetCapabilitiesRequest,
  GetCapabilitiesResponse,
  ListOffsetsRequest,
  ListOffsetsResponse,
  ListTopicsRequest,
  ListTopicsResponse,
  ReassignPartitionsRequest,
  ReassignPartitionsResponse,
  RemoveVoterRequest,
  RemoveVoterResponse,
  ReplaceBrokerRequest,
  ReplaceBrokerResponse,
  TransferLeadershipRequest,
  TransferLeadershipResponse,
  UnregisterBrokerRequest,
  UnregisterBrokerResponse,
  UpgradeClusterRequest,
  UpgradeClusterResponse,
} from './admin-messages.ts';

/** The calls of `varve.v1.AdminService`, documented in `proto/varve/v1/admin.proto`. */
export interface AdminMethods {
  readonly getCapabilities: Method<GetCapabilitiesRequest, GetCapabilitiesResponse>;
  readonly describeCluster: Method<DescribeClusterRequest, DescribeClusterResponse>;
  readonly listTopics: Method<ListTopicsRequest, ListTopicsResponse>;
  readonly describeTopics: Method<DescribeTopicsRequest, DescribeTopicsResponse>;
  readonly createTopics: Method<CreateTopicsRequest, CreateTopicsResponse>;
  readonly deleteTopics: Method<DeleteTopicsRequest, DeleteTopicsResponse>;
  readonly createPartitions: Method<CreatePartitionsRequest, CreatePartitionsResponse>;
  readonly describeConfigs: Method<DescribeConfigsRequest, DescribeConfigsResponse>;
  readonly describeBrokerConfigs: Method<
    DescribeBrokerConfigsRequest,
    DescribeBrokerConfigsResponse
  >;
  readonly alterBrokerConfigs: Method<AlterBrokerConfigsRequest, AlterBrokerConfigsResponse>;
  readonly alterConfigs: Method<AlterConfigsRequest, AlterConfigsResponse>;
  readonly listOffsets: Method<ListOffsetsRequest, ListOffsetsResponse>;
  readonly deleteRecords: Method<DeleteRecordsRequest, DeleteRecordsResponse>;
  readonly allocateProducerId: Method<AllocateProducerIdRequest, AllocateProducerIdResponse>;
  readonly describeQuorum: Method<DescribeQuorumRequest, DescribeQuorumResponse>;
  readonly addVoter: Method<AddVoterRequest, AddVoterResponse>;
  readonly removeVoter: Method<RemoveVoterRequest, RemoveVoterResponse>;
  readonly transferLeadership: Method<TransferLeadershipRequest, TransferLeadershipResponse>;
  readonly replaceBroker: Method<ReplaceBrokerRequest, ReplaceBrokerResponse>;
  readonly beginPartitionAnew: Method<BeginPartitionAnewRequest, BeginPartitionAnewResponse>;
  readonly upgradeCluster: Method<UpgradeClusterRequest, UpgradeClusterResponse>;
  readonly reassignPartitions: Method<ReassignPartitionsRequest, ReassignPartitionsResponse>;
  readonly describeReplicas: Method<DescribeReplicasRequest, DescribeReplicasResponse>;
  readonly electLeaders: Method<ElectLeadersRequest, ElectLeadersResponse>;
  readonly unregisterBroker: Method<UnregisterBrokerRequest, UnregisterBrokerResponse>;
}

const adminType = protoTypes('varve/v1/admin.proto', 'varve.v1');

export const adminMethods: AdminMethods = {
  getCapabilities: method('GetCapabilities'),
  describeCluster: method('DescribeCluster'),
  listTopics: method('ListTopics'),
  describeTopics: method('DescribeTopics'),
  createTopics: method('CreateTopics'),
  deleteTopics: method('DeleteTopics'),
  createPartitions: method('CreatePartitions'),
  describeConfigs: method('DescribeConfigs'),
  describeBrokerConfigs: method('DescribeBrokerConfigs'),
  alterBrokerConfigs: method('AlterBrokerConfigs'),
  alterConfigs: method('AlterConfigs'),
  listOffsets: method('ListOffsets'),
  deleteRecords: method('DeleteRecords'),
  allocateProducerId: method('AllocateProducerId'),
  describeQuorum: method('DescribeQuorum'),
  addVoter: method('AddVoter'),
  removeVoter: method('RemoveVoter'),
  transferLeadership: method('TransferLeadership'),
  replaceBroker: method('ReplaceBroker'),
  beginPartitionAnew: method('BeginPartitionAnew'),
  upgradeCluster: method('UpgradeCluster'),
  reassignPartitions: method('ReassignPartitions'),
  describeReplicas: method('DescribeReplicas'),
  electLeaders: method('ElectLeaders'),
  unregisterBroker: method('UnregisterBroker'),
};

/**
 * Finds the messages of a method by its name. buf's lint makes sure that the proto names them so.
 */
function method<Request extends object, Response extends object>(
  name: string,
): Method<Request, Response> {
  return {
    path: `/varve.v1.AdminService/${name}`,
    request: reflectedRequestCodec<Request>(() => adminType(`${name}Request`)),
    response: reflectedCodec<Response>(() => adminType(`${name}Response`)),
  };
}
