import { ANONYMOUS, type Caller, MAX_CLIENT_ID } from '../model/caller.ts';
import type { CallContext } from './transport.ts';

/** The caller of a call on the gRPC listener. A client's own `onBehalfOf` is ignored. */
export const callerOf = ({ caller, admission, peer, signal }: CallContext): Caller =>
  caller ?? {
    principal: admission?.principal ?? ANONYMOUS,
    clientId: admission?.clientId ?? '',
    host: admission?.host ?? hostOf(peer),
    signal,
  };

/** For people: the peer of a call, or the caller behind it if the peer is a trusted proxy. */
export const peerOf = ({ admission, peer }: CallContext): string =>
  admission === undefined || admission.host === hostOf(peer) ? peer : admission.host;

/**
 * The value of `onBehalfOf` by which a node tells another whose request it passes on. A Kafka client
 * may give itself a name of 32 KB, which would not fit into the headers of a call.
 *
 * Nodes also hash this text to agree on a node for the caller, so it must not change.
 */
export const onBehalfOf = ({
  principal,
  clientId,
  host,
  isPolling,
  isRehearsal,
}: Omit<Caller, 'signal'>): string =>
  `${new URLSearchParams({ principal, clientId: clientId.slice(0, MAX_CLIENT_ID), host })}${isPolling ? '&polling' : ''}${isRehearsal ? '&rehearsal' : ''}`;

/** The caller whose request another node passes on. Use it only for calls on the peer listener. */
export function forwardedCaller({ onBehalfOf: text, signal }: CallContext): Caller {
  const fields = new URLSearchParams(text);
  return {
    principal: fields.get('principal') ?? ANONYMOUS,
    clientId: fields.get('clientId') ?? '',
    host: fields.get('host') ?? '',
    ...(fields.has('polling') ? { isPolling: true } : {}),
    ...(fields.has('rehearsal') ? { isRehearsal: true } : {}),
    signal,
  };
}

export const IN_PROCESS = 'in-process';

/** The IP address of a peer, or '' for this process. A peer that has just gone is neither. */
export const hostOf = (peer: string): string =>
  peer === IN_PROCESS ? '' : (/^\[?(.+?)\]?:\d+$/.exec(peer)?.[1] ?? peer);
