import { refusedJoin } from '../../../core/group/classic-messages.ts';
import { type Api, api } from '../api.ts';
import { array, bool, bytes, int16, int32, string } from '../fields.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';

const request = {
  groupId: string('0+'),
  sessionTimeoutMs: int32('0+'),
  rebalanceTimeoutMs: int32('1+', { default: -1 }),
  memberId: string('0+'),
  groupInstanceId: string('5+', { nullable: '5+', default: null }),
  protocolType: string('0+'),
  protocols: array('0+', { name: string('0+'), metadata: bytes('0+') }),
  reason: string('8+', { nullable: '8+', default: null }),
};

const response = {
  throttleTimeMs: int32('2+'),
  errorCode: int16('0+'),
  generationId: int32('0+', { default: -1 }),
  protocolType: string('7+', { nullable: '7+', default: null }),
  protocolName: string('0+', { nullable: '7+', default: '' }),
  leader: string('0+'),
  skipAssignment: bool('9+'),
  memberId: string('0+'),
  members: array('0+', {
    memberId: string('0+'),
    groupInstanceId: string('5+', { nullable: '5+', default: null }),
    metadata: bytes('0+'),
  }),
};

/** Makes a client a member of a group. The response waits until all members have joined. */
export const joinGroup: Api = api(
  { key: 11, name: 'JoinGroup', versions: '0-9', flexible: '6+', request, response },
  async (asked, { broker, clientId, clientHost, version }) => {
    const { groupId, memberId, sessionTimeoutMs, protocols } = asked;
    const query = {
      memberId,
      instanceId: asked.groupInstanceId,
      clientId,
      clientHost,
      sessionTimeoutMs,
      rebalanceTimeoutMs: version === 0 ? sessionTimeoutMs : asked.rebalanceTimeoutMs,
      protocolType: asked.protocolType,
      // A view would keep the whole request in memory.
      protocols: protocols.map(({ name, metadata }) => ({ name, metadata: metadata.slice() })),
      needsKnownId: version >= 4,
      canSkipAssignment: version >= 9,
    };
    const result = await broker
      .joinGroup(groupId, query)
      .catch((error: unknown) => refusedJoin(outcomeOf(error).error, memberId));
    return {
      throttleTimeMs: 0,
      errorCode: codeOf(result.error),
      generationId: result.generation,
      protocolType: result.protocolType,
      protocolName: result.protocol ?? (version >= 7 ? null : ''),
      leader: result.leaderId,
      skipAssignment: result.skipsAssignment,
      memberId: result.memberId,
      members: result.members.map(({ instanceId, ...member }) => ({
        ...member,
        groupInstanceId: instanceId,
      })),
    };
  },
);
