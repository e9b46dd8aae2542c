import type { StatusObject } from '@grpc/grpc-js';
import { errorByCode } from '../../model/errors.ts';
import { reasonOf, STATUS_CHARACTERS } from '../error-message.ts';
import { RpcCode, type RpcStatus } from '../transport.ts';
import { grpcLibrary } from './grpc-library.ts';

/**
 * How gRPC's trailers carry an `RpcStatus`: `grpc-status` and `grpc-message` as everywhere, and for
 * outcomes of the error table also
 *
 *     varve-error-code       number of the error, such as 3
 *     varve-error-name       UNKNOWN_TOPIC_OR_PARTITION
 *     varve-error-retriable  true or false
 *     varve-error-reason     as in `varve.v1.Error`, if there is one
 */
const CODE_TRAILER = 'varve-error-code';
const NAME_TRAILER = 'varve-error-name';
const RETRIABLE_TRAILER = 'varve-error-retriable';
const REASON_TRAILER = 'varve-error-reason';

/**
 * How grpc-js words the reset of a stream: in general, during a write, and with ENHANCE_YOUR_CALM
 * or INADEQUATE_SECURITY. It gives them final codes, but proxies reset streams as a matter of
 * course, and no reset proves that the broker has refused a write.
 */
const RESET = /^(Received RST_STREAM|Write error: |Bandwidth exhausted|Protocol not secure)/;

/** Converts a status for a server to send. */
export function toGrpcStatus(status: RpcStatus): StatusObject {
  const { Metadata } = grpcLibrary();
  const metadata = new Metadata();
  if (status.errorCode !== undefined) {
    const error = errorByCode(status.errorCode);
    metadata.set(CODE_TRAILER, String(status.errorCode));
    metadata.set(NAME_TRAILER, error.name);
    metadata.set(RETRIABLE_TRAILER, String(error.retriable));
    if (status.reason !== undefined) metadata.set(REASON_TRAILER, status.reason);
  }
  // `slice` may leave half a surrogate pair, which would make the percent-encoding throw.
  const details = status.message.slice(0, STATUS_CHARACTERS).toWellFormed();
  return { code: status.code, details, metadata };
}

/**
 * Converts a status that a client has received, or that grpc-js made up when nothing came. The
 * latter gets plain words, with grpc-js's own as the cause.
 */
export function fromGrpcStatus(status: StatusObject): RpcStatus {
  const code = Object.values<number>(RpcCode).includes(status.code)
    ? (status.code as RpcCode)
    : RpcCode.UNKNOWN;
  const { details } = status;
  const text = String(status.metadata.get(CODE_TRAILER)[0] ?? '');
  if (/^-?\d{1,9}$/.test(text)) {
    const reason = reasonOf(status.metadata.get(REASON_TRAILER)[0]?.toString());
    return { code, message: details, errorCode: Number(text), ...reason };
  }
  if (RESET.test(details))
    return {
      code: RpcCode.UNAVAILABLE,
      message: 'the stream was reset',
      cause: new Error(details),
    };
  for (const { pattern, say, neverSent } of plainReasons) {
    const found = pattern.exec(details);
    if (found === null) continue;
    const cause = status instanceof Error ? status : new Error(details);
    const isRefused = neverSent && details.includes('ECONNREFUSED');
    return {
      code,
      message: say(found),
      cause,
      ...(neverSent ? { neverSent } : {}),
      ...(isRefused ? { isRefused } : {}),
    };
  }
  return { code, message: details };
}

/**
 * The messages of grpc-js for failed connections, each with plain words for it, and whether it is
 * certain that the call was never sent.
 */
const plainReasons: readonly {
  readonly pattern: RegExp;
  say(found: RegExpExecArray): string;
  readonly neverSent: boolean;
}[] = [
  {
    pattern: /^No connection established\. Last error: (.*)\. Resolution note:.*$/s,
    say: ([, reason]) => plainConnectError(reason!),
    neverSent: true,
  },
  {
    pattern: /^Name resolution failed for target dns:/,
    say: () => 'the name of the host cannot be resolved',
    neverSent: true,
  },
  {
    // Only a call that has a connection knows the address of its peer.
    pattern: /^Deadline exceeded after ([\d.]+)s.*remote_addr=/s,
    say: ([, time]) => `no answer within ${time} s`,
    neverSent: false,
  },
  {
    pattern: /^Deadline exceeded after ([\d.]+)s/,
    say: ([, time]) => `no connection within ${time} s`,
    neverSent: true,
  },
  {
    pattern: /^Connection dropped$/,
    say: () => 'the connection was lost',
    neverSent: false,
  },
];

/** Says why a connection failed, from a reason such as `connect ECONNREFUSED 127.0.0.1:9095`. */
function plainConnectError(reason: string): string {
  if (reason.startsWith('Failed to connect')) return 'the peer closed the connection at once';
  if (reason.startsWith('Protocol error')) return 'the peer does not speak HTTP/2';
  const ssl = /:SSL routines:[^:]*:([^:]+)/.exec(reason);
  return ssl === null ? reason.replace(/^Error: /, '') : `TLS failed: ${ssl[1]}`;
}
