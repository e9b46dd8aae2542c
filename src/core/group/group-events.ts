import { askedBy, type Caller } from '../../base/model/caller.ts';
import { spanText } from '../../base/model/quantities.ts';

/** Something that has happened to a group. */
export interface GroupHappening {
  readonly kind:
    | 'member-joined'
    | 'member-rejoined'
    | 'member-left'
    | 'member-expired'
    | 'rebalance-began'
    | 'rebalance-ended'
    | 'offsets-reset'
    | 'offsets-deleted'
    | 'group-deleted';
  /** The id of the member; empty if it is not about one. */
  readonly subject: string;
  /** It names no topic, as not everybody who may describe the group may know its topics. */
  readonly reason: string;
  /** Partitions, with their offsets before and after. */
  readonly changes?: readonly OffsetChange[];
}

export interface OffsetChange {
  readonly name: string;
  readonly before?: string | undefined;
  readonly after?: string | undefined;
}

export type Tell = (happening: GroupHappening) => void;

export type Requester = Pick<Caller, 'principal' | 'host'> & { readonly clientId?: string };

/** The program of a member, and who has sent its request, if that is known. */
export interface MemberOrigin {
  readonly clientId: string;
  readonly clientHost: string;
  readonly caller?: Requester | undefined;
}

const MAX_TEXT = 200;

const clientText = (clientId = ''): string =>
  clientId === '' ? '' : `, as client ${clientId.slice(0, MAX_TEXT)}`;

export const requestText = (
  caller: Requester | undefined,
  clientId: string | undefined = caller?.clientId,
): string =>
  `${caller === undefined ? 'it was asked for' : askedBy(caller)}${clientText(clientId)}`;

export const memberJoined = (subject: string, origin: MemberOrigin): GroupHappening => ({
  kind: 'member-joined',
  subject,
  reason: requestText(origin.caller, origin.clientId),
});

export const memberLeft = (subject: string, reason: string): GroupHappening => ({
  kind: 'member-left',
  subject,
  reason,
});

export const memberReplaced = (subject: string): GroupHappening =>
  memberLeft(subject, 'a new member has taken over its instance id');

/** @param fault what the member has failed to do */
export const memberExpired = (
  { memberId, clientId, clientHost }: MemberOrigin & { readonly memberId: string },
  fault: string,
): GroupHappening => ({
  kind: 'member-expired',
  subject: memberId,
  reason: `${fault}; it ran${clientHost && ` at ${clientHost}`}${clientText(clientId)}`,
});

export const silenceText = (timeoutMs: number): string =>
  `it sent no heartbeat for ${spanText(timeoutMs)}`;

/** Kafka's clients may say why a member leaves. */
export const leaveText = (caller: Requester | undefined, said?: string | null): string =>
  `${requestText(caller)}${said ? `: ${said.slice(0, MAX_TEXT)}` : ''}`;
