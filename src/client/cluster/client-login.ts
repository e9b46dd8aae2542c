import { MAX_CLIENT_ID } from '../../base/model/caller.ts';
import type { CallHeaders, Channel, ConnectOptions, Transport } from '../../base/rpc/transport.ts';
import type { ClientAuth, ClientOptions } from '../api/client.ts';
import type { ClientEnv } from '../client-env.ts';
import { argumentError } from '../errors.ts';
import { text } from '../options.ts';
import type { ClientLogger } from '../warnings.ts';
import { PasswordLogin } from './password-login.ts';
import { TokenChannel } from './token-channel.ts';
import { TokenSource } from './token-source.ts';

/** A transport whose calls say who the client is. */
export interface LoginTransport extends Pick<Transport, 'connect'> {
  /** Reads the first password. Await it before the first call. */
  open?(): Promise<void>;
  /** Stops renewing tokens. */
  close?(): void;
}

/** The secrets stay in closures, where `util.inspect` does not look. */
export function withLogin(
  transport: Pick<Transport, 'connect'>,
  { auth, loadPassword, clientId }: Pick<ClientOptions, 'auth' | 'loadPassword' | 'clientId'>,
  { env, logger }: { readonly env: ClientEnv; readonly logger: ClientLogger },
): LoginTransport {
  if (clientId !== undefined && text('clientId', clientId).length > MAX_CLIENT_ID)
    throw argumentError(`clientId must have at most ${MAX_CLIENT_ID} characters`);
  const connector =
    (headers: () => CallHeaders) =>
    (address: string, options: ConnectOptions): Channel =>
      transport.connect(address, {
        ...options,
        headers: () => ({ ...options.headers?.(), ...headers() }),
      });
  if (loadPassword !== undefined) {
    if (typeof loadPassword !== 'function' || auth !== undefined)
      throw argumentError('`loadPassword` must be a function, given in place of `auth`');
    const login = new PasswordLogin(async () => basic(await loadPassword()), env, logger);
    const connect = connector(() => ({ clientId, authorization: login.authorization() }));
    return {
      connect: (address, options) => login.wrap(connect(address, options)),
      open: () => login.open(),
    };
  }
  if (auth === undefined) return { connect: connector(() => ({ clientId })) };
  checkAuth(auth);
  if ('username' in auth && auth.username !== undefined) {
    const authorization = basic(auth);
    return { connect: connector(() => ({ clientId, authorization })) };
  }
  const tokens = new TokenSource(() => (auth as { token(): string }).token(), env, logger);
  const loginId = Buffer.from(env.random.bytes(16)).toString('base64url');
  const connect = connector(() => ({
    clientId,
    loginId,
    authorization: `Bearer ${tokens.current?.text}`,
  }));
  return {
    connect: (address, options) => new TokenChannel(connect(address, options), tokens, env),
    close: () => tokens.close(),
  };
}

const isText = (value: unknown): boolean => typeof value === 'string' && value !== '';

/** The error messages quote no value, as any value may be a secret. */
function checkAuth(auth: ClientAuth): void {
  const { username, password, token, ...others } = Object(auth);
  const given = [username, password, token, ...Object.values(others)];
  const { length } = given.filter((value) => value !== undefined);
  if (length === 1 && typeof token === 'function') return;
  if (length === 2 && isText(username) && isText(password)) return;
  throw argumentError(
    '`auth` must be `{ username, password }` with two texts that are not empty, or `{ token: () => … }` with a function',
  );
}

function basic(login: object): string {
  const { username, password } = Object(login);
  if (!isText(username) || !isText(password))
    throw argumentError(
      '`loadPassword` must return `{ username, password }` with two texts that are not empty',
    );
  if (username.includes(':'))
    throw argumentError('`auth.username` must have no colon; give the name without "User:"');
  return `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;
}
