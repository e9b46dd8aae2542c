import type { IncomingMessage } from 'node:http';
import { readAuthorization } from '../../api/grpc/authorization.ts';
import { ApiError } from '../../base/model/errors.ts';
import { canonicalAddress } from '../../base/model/hosts.ts';
import { onCluster } from '../../core/broker/use-cases/rights.ts';
import { LoginError } from '../../core/login/login.ts';
import type { HttpResponse } from '../../tools/console/http-response.ts';
import type { ServingNode } from './console-client.ts';
import { json } from './http.ts';

/**
 * Checks the login of another machine that asks for metrics, which name all topics and groups.
 * Returns the refusal, if any. It sends no challenge, as a browser would then ask for a password,
 * and send it with every request to the console.
 */
export async function refusalOfScrape(
  { socket, headers: { authorization } }: IncomingMessage,
  node: ServingNode | string,
): Promise<HttpResponse | undefined> {
  if (!('encrypted' in socket))
    return json(403, {
      error:
        'other machines read metrics with a login, which needs http.tls.cert.file and http.tls.key.file, or with http.insecure=true',
    });
  if (authorization === undefined)
    return json(401, { error: 'other machines read metrics with a password or a token' });
  if (typeof node === 'string') return json(503, { error: 'the node cannot check logins now' });
  const { api, services } = node.broker;
  const host = canonicalAddress(socket.remoteAddress ?? '') ?? 'unknown';
  const origin = { host, listener: 'http', isEncrypted: true } as const;
  try {
    const secret = readAuthorization(authorization);
    const login = await ('token' in secret
      ? api.logins.withToken(origin, secret.token)
      : api.logins.withPassword(origin, secret.name, secret.password));
    const { principal } = login;
    const caller = { principal, host, clientId: '', signal: new AbortController().signal };
    const refusal = services.access.refusal(caller, onCluster('Describe'));
    return refusal && json(refusal.error.retriable ? 503 : 403, { error: refusal.detail });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return json(error instanceof LoginError ? 401 : 503, { error: error.message });
  }
}
