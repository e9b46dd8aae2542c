import type { Http2Session, Http2Stream, IncomingHttpHeaders } from 'node:http2';
import type { TLSSocket } from 'node:tls';
import type { Metadata } from '@grpc/grpc-js';
import { MAX_CLIENT_ID } from '../../model/caller.ts';
import { unescaped } from '../identity.ts';
import type { CallContext, CallHeaders, Connection, Credentials, Routing } from '../transport.ts';

const ON_BEHALF_OF = 'varve-on-behalf-of';
const NODE_ID = 'varve-node-id';
const CLIENT_ID = 'varve-client-id';
const LOGIN_ID = 'varve-login-id';
const CLUSTER_ID = 'varve-cluster-id';
const PEER_ID = 'varve-peer-id';

export function withHeaders(
  metadata: Metadata,
  { authorization, clientId, loginId, clusterId, peerId }: CallHeaders,
  { onBehalfOf, nodeId }: Routing = {},
): Metadata {
  if (onBehalfOf !== undefined) metadata.set(ON_BEHALF_OF, onBehalfOf);
  if (nodeId !== undefined) metadata.set(NODE_ID, `${nodeId}`);
  if (authorization !== undefined) metadata.set('authorization', authorization);
  if (clientId) metadata.set(CLIENT_ID, encodeURIComponent(clientId.toWellFormed()));
  if (loginId !== undefined) metadata.set(LOGIN_ID, loginId);
  if (clusterId) metadata.set(CLUSTER_ID, encodeURIComponent(clusterId));
  if (peerId !== undefined) metadata.set(PEER_ID, peerId);
  return metadata;
}

export const routingIn = (headers: Metadata): Pick<CallContext, keyof Routing> => ({
  onBehalfOf: headers.get(ON_BEHALF_OF)[0]?.toString(),
  nodeId: headers.get(NODE_ID)[0]?.toString(),
});

const authorizations = new WeakMap<Http2Stream, string>();
const connections = new WeakMap<Http2Session, Connection>();

/**
 * Takes the `authorization` header away before grpc-js sees it. That would print one with an
 * illegal character, and drop it, so that the call would pass for one without a login.
 */
export function takeAuthorization(stream: Http2Stream, headers: IncomingHttpHeaders): void {
  if (headers.authorization === undefined) return;
  authorizations.set(stream, headers.authorization);
  delete headers.authorization;
}

export const credentialsOf = (
  stream: Http2Stream,
  headers: Metadata,
  peer: string,
): Credentials => ({
  peer,
  connection: connectionOf(stream.session),
  authorization: authorizations.get(stream),
  // A proxy may add a line of its own after the caller's.
  forwardedFor: headers.get('x-forwarded-for').join() || undefined,
  forwardedProto: headers.get('x-forwarded-proto').join(),
  clusterId: unescaped(headers.get(CLUSTER_ID)[0]?.toString() ?? ''),
  peerId: headers.get(PEER_ID)[0]?.toString(),
  ...clientHeadersOf((name) => headers.get(name)[0]?.toString()),
});

export const clientHeadersOf = (header: (name: string) => string | undefined): CallHeaders => ({
  clientId: unescaped(header(CLIENT_ID) ?? '').slice(0, MAX_CLIENT_ID),
  loginId: header(LOGIN_ID),
});

function connectionOf(session: Http2Session | undefined): Connection {
  if (session === undefined) return { isEncrypted: false };
  let connection = connections.get(session);
  if (connection === undefined) {
    connection = session.encrypted ? secured(session.socket as TLSSocket) : { isEncrypted: false };
    connections.set(session, connection);
  }
  return connection;
}

export function secured(socket: TLSSocket): Connection {
  const certificate = socket.getPeerCertificate()?.raw;
  if (certificate === undefined) return { isEncrypted: true };
  if (socket.authorized) return { isEncrypted: true, certificate };
  return { isEncrypted: true, certificateProblem: String(socket.authorizationError) };
}
