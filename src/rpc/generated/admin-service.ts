// Generated from proto/varve/v1/admin.proto, which documents it.
// Do not edit: run `npm run generate`.

import type { Method } from '../method.ts';
import { reflectedMethods, type ServiceDefinition } from '../protobuf/proto-codec.ts';
import type * as messages from './admin-messages.ts';

export interface AdminMethods {
  readonly getCapabilities: Method<messages.GetCapabilitiesRequest, messages.GetCapabilitiesResponse>;
  readonly describeCluster: Method<messages.DescribeClusterRequest, messages.DescribeClusterResponse>;
  readonly listTopics: Method<messages.ListTopicsRequest, messages.ListTopicsResponse>;
  readonly describeTopics: Method<messages.DescribeTopicsRequest, messages.DescribeTopicsResponse>;
  readonly createTopics: Method<messages.CreateTopicsRequest, messages.CreateTopicsResponse>;
  readonly deleteTopics: Method<messages.DeleteTopicsRequest, messages.DeleteTopicsResponse>;
  readonly createPartitions: Method<messages.CreatePartitionsRequest, messages.CreatePartitionsResponse>;
  readonly describeConfigs: Method<messages.DescribeConfigsRequest, messages.DescribeConfigsResponse>;
  readonly describeBrokerConfigs: Method<messages.DescribeBrokerConfigsRequest, messages.DescribeBrokerConfigsResponse>;
  readonly alterBrokerConfigs: Method<messages.AlterBrokerConfigsRequest, messages.AlterBrokerConfigsResponse>;
  readonly alterConfigs: Method<messages.AlterConfigsRequest, messages.AlterConfigsResponse>;
  readonly listOffsets: Method<messages.ListOffsetsRequest, messages.ListOffsetsResponse>;
  readonly deleteRecords: Method<messages.DeleteRecordsRequest, messages.DeleteRecordsResponse>;
  readonly allocateProducerId: Method<messages.AllocateProducerIdRequest, messages.AllocateProducerIdResponse>;
  readonly describeQuorum: Method<messages.DescribeQuorumRequest, messages.DescribeQuorumResponse>;
  readonly addVoter: Method<messages.AddVoterRequest, messages.AddVoterResponse>;
  readonly removeVoter: Method<messages.RemoveVoterRequest, messages.RemoveVoterResponse>;
  readonly transferLeadership: Method<messages.TransferLeadershipRequest, messages.TransferLeadershipResponse>;
  readonly replaceBroker: Method<messages.ReplaceBrokerRequest, messages.ReplaceBrokerResponse>;
  readonly beginPartitionAnew: Method<messages.BeginPartitionAnewRequest, messages.BeginPartitionAnewResponse>;
  readonly upgradeCluster: Method<messages.UpgradeClusterRequest, messages.UpgradeClusterResponse>;
  readonly reassignPartitions: Method<messages.ReassignPartitionsRequest, messages.ReassignPartitionsResponse>;
  readonly describeReplicas: Method<messages.DescribeReplicasRequest, messages.DescribeReplicasResponse>;
  readonly electLeaders: Method<messages.ElectLeadersRequest, messages.ElectLeadersResponse>;
  readonly unregisterBroker: Method<messages.UnregisterBrokerRequest, messages.UnregisterBrokerResponse>;
}

export const adminService: ServiceDefinition<AdminMethods> = {
  file: 'varve/v1/admin.proto',
  name: 'varve.v1.AdminService',
  calls: [
    'getCapabilities',
    'describeCluster',
    'listTopics',
    'describeTopics',
    'createTopics',
    'deleteTopics',
    'createPartitions',
    'describeConfigs',
    'describeBrokerConfigs',
    'alterBrokerConfigs',
    'alterConfigs',
    'listOffsets',
    'deleteRecords',
    'allocateProducerId',
    'describeQuorum',
    'addVoter',
    'removeVoter',
    'transferLeadership',
    'replaceBroker',
    'beginPartitionAnew',
    'upgradeCluster',
    'reassignPartitions',
    'describeReplicas',
    'electLeaders',
    'unregisterBroker',
  ],
};

export const adminMethods: AdminMethods = reflectedMethods(adminService);
