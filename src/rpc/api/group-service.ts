import type { Method } from '../method.ts';
import { protoTypes, reflectedCodec, reflectedRequestCodec } from '../protobuf/proto-codec.ts';
import type * as messages from './group-messages.ts';

/** The calls of `varve.v1.GroupService`, documented in `proto/varve/v1/group.proto`. */
export interface GroupMethods {
  readonly findCoordinator: Method<
    messages.FindCoordinatorRequest,
    messages.FindCoordinatorResponse
  >;
  /** A stream in both directions. */
  readonly join: Method<messages.JoinRequest, messages.JoinResponse>;
  readonly listGroups: Method<messages.ListGroupsRequest, messages.ListGroupsResponse>;
  readonly describeGroup: Method<messages.DescribeGroupRequest, messages.DescribeGroupResponse>;
  readonly resetOffsets: Method<messages.ResetOffsetsRequest, messages.ResetOffsetsResponse>;
  readonly deleteOffsets: Method<messages.DeleteOffsetsRequest, messages.DeleteOffsetsResponse>;
  readonly deleteGroup: Method<messages.DeleteGroupRequest, messages.DeleteGroupResponse>;
}

const groupType = protoTypes('varve/v1/group.proto', 'varve.v1');

export const groupMethods: GroupMethods = {
  findCoordinator: method('FindCoordinator'),
  join: method('Join'),
  listGroups: method('ListGroups'),
  describeGroup: method('DescribeGroup'),
  resetOffsets: method('ResetOffsets'),
  deleteOffsets: method('DeleteOffsets'),
  deleteGroup: method('DeleteGroup'),
};

function method<Request extends object, Response extends object>(
  name: string,
): Method<Request, Response> {
  return {
    path: `/varve.v1.GroupService/${name}`,
    request: reflectedRequestCodec<Request>(() => groupType(`${name}Request`)),
    response: reflectedCodec<Response>(() => groupType(`${name}Response`)),
  };
}
