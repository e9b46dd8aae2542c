// Generated from proto/varve/internal/v1/controller.proto, which documents it.
// Do not edit: run `npm run generate`.

import type { Method } from '../method.ts';
import type { ServiceDefinition } from '../protobuf/proto-codec.ts';
import type * as messages from './controller-messages.ts';

export interface ControllerMethods {
  readonly createTopics: Method<messages.CreateTopicsRequest, messages.CreateTopicsResponse>;
  readonly deleteTopics: Method<messages.DeleteTopicsRequest, messages.DeleteTopicsResponse>;
  readonly createPartitions: Method<messages.CreatePartitionsRequest, messages.CreatePartitionsResponse>;
  readonly alterTopicConfigs: Method<messages.AlterTopicConfigsRequest, messages.AlterTopicConfigsResponse>;
  readonly alterBrokerConfigs: Method<messages.AlterBrokerConfigsRequest, messages.AlterBrokerConfigsResponse>;
  readonly alterGroupConfigs: Method<messages.AlterGroupConfigsRequest, messages.AlterGroupConfigsResponse>;
  readonly registerBroker: Method<messages.RegisterBrokerRequest, messages.RegisterBrokerResponse>;
  readonly heartbeat: Method<messages.HeartbeatRequest, messages.HeartbeatResponse>;
  readonly changeIsr: Method<messages.ChangeIsrRequest, messages.ChangeIsrResponse>;
  readonly handOver: Method<messages.HandOverRequest, messages.HandOverResponse>;
  readonly allocateProducerIds: Method<messages.AllocateProducerIdsRequest, messages.AllocateProducerIdsResponse>;
  readonly electLeaders: Method<messages.ElectLeadersRequest, messages.ElectLeadersResponse>;
  readonly upgradeCluster: Method<messages.UpgradeClusterRequest, messages.UpgradeClusterResponse>;
  readonly currentPosition: Method<messages.CurrentPositionRequest, messages.CurrentPositionResponse>;
}

export const controllerService: ServiceDefinition<ControllerMethods> = {
  file: 'varve/internal/v1/controller.proto',
  name: 'varve.internal.v1.ControllerService',
  calls: [
    'createTopics',
    'deleteTopics',
    'createPartitions',
    'alterTopicConfigs',
    'alterBrokerConfigs',
    'alterGroupConfigs',
    'registerBroker',
    'heartbeat',
    'changeIsr',
    'handOver',
    'allocateProducerIds',
    'electLeaders',
    'upgradeCluster',
    'currentPosition',
  ],
};
