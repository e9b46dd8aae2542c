import { ApiError, type ProtocolError } from '../../base/model/errors.ts';
import { errorOfRpcStatus, OVERLOADS, rpcStatusOf } from '../../base/rpc/error-message.ts';
import { RpcCode } from '../../base/rpc/transport.ts';

export type Headers = Readonly<Record<string, string>>;

/** An error for which HTTP has a more exact status than that of its code. */
export class HttpError extends ApiError {
  readonly status: number;
  readonly headers: Headers;

  constructor(status: number, error: ProtocolError, detail: string, headers: Headers = {}) {
    super(error, detail);
    this.status = status;
    this.headers = headers;
  }
}

/** An error as the Connect protocol sends it. */
export interface ConnectError {
  readonly status: number;
  readonly headers: Headers;
  readonly json: string;
}

export const UNAVAILABLE = 503;

const CODES: Readonly<Record<RpcCode, readonly [name: string, status: number]>> = {
  [RpcCode.OK]: ['unknown', 500],
  [RpcCode.CANCELLED]: ['canceled', 499],
  [RpcCode.UNKNOWN]: ['unknown', 500],
  [RpcCode.INVALID_ARGUMENT]: ['invalid_argument', 400],
  [RpcCode.DEADLINE_EXCEEDED]: ['deadline_exceeded', 504],
  [RpcCode.NOT_FOUND]: ['not_found', 404],
  [RpcCode.ALREADY_EXISTS]: ['already_exists', 409],
  [RpcCode.PERMISSION_DENIED]: ['permission_denied', 403],
  [RpcCode.RESOURCE_EXHAUSTED]: ['resource_exhausted', 429],
  [RpcCode.FAILED_PRECONDITION]: ['failed_precondition', 400],
  [RpcCode.ABORTED]: ['aborted', 409],
  [RpcCode.OUT_OF_RANGE]: ['out_of_range', 400],
  [RpcCode.UNIMPLEMENTED]: ['unimplemented', 501],
  [RpcCode.INTERNAL]: ['internal', 500],
  [RpcCode.UNAVAILABLE]: ['unavailable', UNAVAILABLE],
  [RpcCode.DATA_LOSS]: ['data_loss', 500],
  [RpcCode.UNAUTHENTICATED]: ['unauthenticated', 401],
};

export function connectErrorOf(thrown: unknown): ConnectError {
  const rpcStatus = rpcStatusOf(thrown);
  const error = errorOfRpcStatus(rpcStatus);
  const [code, status] = CODES[OVERLOADS.includes(error) ? RpcCode.UNAVAILABLE : rpcStatus.code];
  const exact = thrown instanceof HttpError ? thrown : undefined;
  return {
    status: exact?.status ?? status,
    headers: {
      'varve-error-code': `${error.code}`,
      'varve-error-name': error.name,
      ...(status === UNAVAILABLE ? { 'retry-after': '1' } : {}),
      // After `Basic`, a browser would ask for a password, and then send it for any page.
      ...(status === 401 ? { 'www-authenticate': 'Bearer realm="varve"' } : {}),
      ...exact?.headers,
    },
    json: JSON.stringify({ code, message: rpcStatus.message.toWellFormed() }),
  };
}
