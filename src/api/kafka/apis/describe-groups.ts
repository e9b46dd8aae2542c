import { Errors } from '../../../base/model/errors.ts';
import { visibleTopics } from '../../../core/broker/topics/visible-topics.ts';
import {
  assignedPartitions,
  CONSUMER_PROTOCOL,
  subscribedTopics,
} from '../../../core/group/consumer-protocol.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, bool, bytes, int16, int32, string } from '../fields.ts';
import { codeOf, textOf } from '../kafka-errors.ts';
import { authorizedOperations, UNKNOWN_OPERATIONS } from '../rights.ts';
import { STRING } from '../wire-types.ts';

const request = { groups: arrayOf('0+', STRING), includeAuthorizedOperations: bool('3+') };

const response = {
  throttleTimeMs: int32('1+'),
  groups: array('0+', {
    errorCode: int16('0+'),
    errorMessage: string('6+', { nullable: '6+', default: null }),
    groupId: string('0+'),
    groupState: string('0+'),
    protocolType: string('0+'),
    protocolData: string('0+'),
    members: array('0+', {
      memberId: string('0+'),
      groupInstanceId: string('4+', { nullable: '4+', default: null }),
      clientId: string('0+'),
      clientHost: string('0+'),
      memberMetadata: bytes('0+'),
      memberAssignment: bytes('0+'),
    }),
    authorizedOperations: int32('3+', { default: UNKNOWN_OPERATIONS }),
  }),
};

const HIDDEN = { memberMetadata: new Uint8Array(0), memberAssignment: new Uint8Array(0) };

const topicsOf = (member: { metadata: Uint8Array; assignment: Uint8Array }): string[] => [
  ...(subscribedTopics(member.metadata) ?? []),
  ...(assignedPartitions(member.assignment) ?? []).map(({ topic }) => topic),
];

/**
 * Describes groups and their members. It hides what a member reads if the client may not describe
 * all of that.
 */
export const describeGroups: Api = api(
  { key: 15, name: 'DescribeGroups', versions: '0-6', flexible: '5+', request, response },
  async ({ groups, includeAuthorizedOperations }, { broker, version }) => {
    const described = await Promise.all(
      groups.map((groupId) => broker.describeClassicGroup(groupId)),
    );
    const isVisible = visibleTopics(broker);
    return {
      throttleTimeMs: 0,
      groups: described.map((group) => {
        // Earlier versions report an unknown group as dead, without an error.
        const isUnknown = version >= 6 && group.state === 'Dead';
        const error = isUnknown ? Errors.GROUP_ID_NOT_FOUND : group.error;
        return {
          errorCode: codeOf(error),
          errorMessage: textOf(error),
          groupId: group.groupId,
          groupState: group.state,
          protocolType: group.protocolType,
          protocolData: group.protocol,
          members: group.members.map((member) => ({
            memberId: member.memberId,
            groupInstanceId: member.instanceId,
            clientId: member.clientId,
            clientHost: member.clientHost,
            ...(group.protocolType === CONSUMER_PROTOCOL && !topicsOf(member).every(isVisible)
              ? HIDDEN
              : { memberMetadata: member.metadata, memberAssignment: member.assignment }),
          })),
          authorizedOperations:
            includeAuthorizedOperations && error === Errors.NONE
              ? authorizedOperations(broker, 'group', group.groupId)
              : UNKNOWN_OPERATIONS,
        };
      }),
    };
  },
);
