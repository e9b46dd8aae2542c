// Generated from proto/varve/v1/group.proto, which documents it.
// Do not edit: run `npm run generate`.

import type { Method } from '../method.ts';
import { reflectedMethods, type ServiceDefinition } from '../protobuf/proto-codec.ts';
import type * as messages from './group-messages.ts';

export interface GroupMethods {
  readonly findCoordinator: Method<messages.FindCoordinatorRequest, messages.FindCoordinatorResponse>;
  readonly join: Method<messages.JoinRequest, messages.JoinResponse>;
  readonly listGroups: Method<messages.ListGroupsRequest, messages.ListGroupsResponse>;
  readonly describeGroup: Method<messages.DescribeGroupRequest, messages.DescribeGroupResponse>;
  readonly resetOffsets: Method<messages.ResetOffsetsRequest, messages.ResetOffsetsResponse>;
  readonly deleteOffsets: Method<messages.DeleteOffsetsRequest, messages.DeleteOffsetsResponse>;
  readonly deleteGroup: Method<messages.DeleteGroupRequest, messages.DeleteGroupResponse>;
}

export const groupService: ServiceDefinition<GroupMethods> = {
  file: 'varve/v1/group.proto',
  name: 'varve.v1.GroupService',
  calls: [
    'findCoordinator',
    'join',
    'listGroups',
    'describeGroup',
    'resetOffsets',
    'deleteOffsets',
    'deleteGroup',
  ],
};

export const groupMethods: GroupMethods = reflectedMethods(groupService);
