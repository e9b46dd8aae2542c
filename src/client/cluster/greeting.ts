import { orAbort } from '../../base/env/abortable.ts';
import type { Timer, Timers } from '../../base/env/ports.ts';
import { LOWEST_LEVEL, METADATA_VERSION } from '../../base/model/features.ts';
import { isOutcome, isRetriable } from '../../base/rpc/error-message.ts';
import type { GetCapabilitiesResponse } from '../../base/rpc/generated/varve/v1/admin.ts';
import { errorOfCall, VarveError } from '../errors.ts';

/** How long the first response waits for those of addresses that hang. */
const OTHERS_MS = 500;

interface Greeting {
  readonly address: string;
  readonly response: GetCapabilitiesResponse;
}

/**
 * Finds out which cluster a new client belongs to. One of its addresses may lead to another cluster
 * just now, so it asks all of them, each once. A majority of them decides; without one, those that
 * answer must agree, and none may refuse the client.
 */
export async function greet(
  addresses: readonly string[],
  ask: (address: string, signal: AbortSignal) => Promise<GetCapabilitiesResponse>,
  timers: Timers,
  given: AbortSignal | undefined,
): Promise<Greeting> {
  const over = new AbortController();
  const signal = AbortSignal.any([over.signal, ...(given ? [given] : [])]);
  const result = Promise.withResolvers<Greeting>();
  const greetings: Greeting[] = [];
  const errors: unknown[] = [];
  let refusal: unknown;
  let patience: Timer | undefined;
  const decide = (): void => {
    const clusters = new Set(greetings.map(({ response }) => response.clusterId));
    if (refusal !== undefined) result.reject(refusal);
    else if (clusters.size === 1) result.resolve(greetings[0]!);
    else result.reject(clusters.size === 0 ? unreachable(addresses, errors) : disputed(greetings));
  };
  const asked = addresses.map(async (address, at) => {
    try {
      const response = await ask(address, signal);
      requireLevel(response, address);
      greetings.push({ address, response });
      const alike = greetings.filter((each) => each.response.clusterId === response.clusterId);
      if (alike.length > addresses.length / 2) result.resolve(alike[0]!);
    } catch (error) {
      errors[at] = error;
      if (isRetriable(error)) return;
      refusal ??= errorOfCall(error, { name: 'GetCapabilities', broker: address });
    }
    if (!signal.aborted) patience ??= timers.after(OTHERS_MS, decide);
  });
  void Promise.all(asked).then(decide);
  try {
    return await orAbort(result.promise, given);
  } finally {
    over.abort();
    patience?.cancel();
  }
}

function disputed(greetings: readonly Greeting[]): VarveError {
  const found = greetings.map(({ address, response }) => `${address} to ${response.clusterId}`);
  return new VarveError(
    'NETWORK_EXCEPTION',
    `the addresses lead to different clusters: ${found.join(', ')}; give only those of one`,
    { retriable: true },
  );
}

/**
 * An older node ignores fields that it does not know: it would erase despite `ifFinished`. A node
 * that is starting answers only once it has the metadata, so its level is the cluster's.
 */
function requireLevel({ metadataVersions }: GetCapabilitiesResponse, address: string): void {
  const level = metadataVersions?.level;
  if (level !== undefined && level >= LOWEST_LEVEL) return;
  throw new VarveError(
    'UNSUPPORTED_VERSION',
    `the cluster at ${address} has ${level === undefined ? `an old ${METADATA_VERSION} that it does not name` : `${METADATA_VERSION} ${level}`}, and this client needs ${LOWEST_LEVEL} or higher; update the nodes to this version of Varve, which raises the level at their first start, or use the client and command of 0.5.0`,
  );
}

const unreachable = (addresses: readonly string[], errors: readonly unknown[]): VarveError => {
  const failures = addresses.map((address, at) => `${address} (${(errors[at] as Error).message})`);
  return new VarveError(
    'NETWORK_EXCEPTION',
    `no broker can be reached at ${failures.join(', ')}${adviceOn(errors)}`,
    { retriable: true, cause: errors.length === 1 ? errors[0] : new AggregateError(errors) },
  );
};

function adviceOn(errors: readonly unknown[]): string {
  // A broker that has refused was reached, and its message says what to do.
  if (errors.every(isOutcome)) return '';
  const says = (pattern: RegExp): boolean => errors.some((error) => pattern.test(`${error}`));
  if (says(/self-signed|unable to (get|verify)/))
    return '; give the certificate of its authority in `tls.ca`, as PEM and not as a path';
  // A full listener closes a connection before any handshake, so it cannot say why.
  const limits = says(/ECONNRESET|closed the connection at once|disconnected before secure TLS/)
    ? ' A node also closes connections beyond its max.connections, max.connections.per.ip and state.tls.bytes, and logs that.'
    : '';
  return `; are the addresses those of the gRPC listener (port 9095 by default), and does TLS match?${limits}`;
}
