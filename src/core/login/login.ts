import { ANONYMOUS } from '../../base/model/caller.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { User } from '../metadata/access.ts';

/** Where a login comes from. */
export interface Origin {
  /** The IP address, or '' for this process. */
  readonly host: string;
  readonly listener: 'grpc' | 'http' | 'kafka' | 'console';
  /** Whether the connection has TLS. */
  readonly isEncrypted: boolean;
}

/** Who a caller has proved to be. */
export interface Login {
  readonly principal: string;
  /** On the wall clock. Infinite unless it rests on a token. */
  readonly expiresMs: number;
  /** Set if it rests on a password. The login ends when this user is deleted. */
  readonly user?: Pick<User, 'name' | 'userId'>;
  /** The stored key of the password, if the login also ends when that changes. */
  readonly storedKey?: Uint8Array;
}

/** A login has failed. Its message goes to the client. */
export class LoginError extends ApiError {
  /**
   * For the audit log alone. An unknown name is left out, as it may be a password in the wrong
   * field.
   */
  readonly principal: string | undefined;

  constructor(message: string, principal?: string) {
    super(Errors.SASL_AUTHENTICATION_FAILED, message);
    this.principal = principal;
  }
}

/** A client that can get another token need not give up. */
export class ExpiredToken extends LoginError {}

/** The login error. Clients get the same one for an unknown user and for a wrong password. */
export const wrongPassword = (user: User | undefined): LoginError =>
  new LoginError('the user name or the password is wrong', user && `User:${user.name}`);

export const loginOfUser = ({ name, userId }: User): Login => ({
  principal: `User:${name}`,
  expiresMs: Number.POSITIVE_INFINITY,
  user: { name, userId },
});

/**
 * The principal for a name that comes from a certificate or a token.
 *
 * @throws LoginError if ACLs could not name it, or would take it for everybody or nobody
 */
export function principalFor(name: string, source: string): string {
  const principal = `User:${name}`;
  if (/^[^\p{Cc}\p{Cs}]{1,1000}$/u.test(name) && name !== '*' && principal !== ANONYMOUS)
    return principal;
  throw new LoginError(
    `${source} gives the name ${JSON.stringify(name.slice(0, 100))}, which no user may have`,
  );
}
