import { MAX_CLIENT_ID } from '../../model/caller.ts';
import type { CallHeaders, Channel, ConnectOptions, Transport } from '../../rpc/transport.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { ClientAuth } from '../api/client.ts';
import type { ClientEnv } from '../client-env.ts';
import { argumentError } from '../errors.ts';
import { text } from '../options.ts';
import { TokenChannel } from './token-channel.ts';
import { TokenSource } from './token-source.ts';

/** A transport whose calls say who the client is. */
export interface LoginTransport extends Pick<Transport, 'connect'> {
  /** Stops renewing tokens. */
  close?(): void;
}

/** The secrets stay in closures, where `util.inspect` does not look. */
export function withLogin(
  transport: Pick<Transport, 'connect'>,
  {
    auth,
    clientId,
  }: { readonly auth?: ClientAuth | undefined; readonly clientId?: string | undefined },
  { env, logger }: { readonly env: ClientEnv; readonly logger: Logger },
): LoginTransport {
  if (clientId !== undefined && text('clientId', clientId).length > MAX_CLIENT_ID)
    throw argumentError(`clientId must have at most ${MAX_CLIENT_ID} characters`);
  const connector =
    (headers: () => CallHeaders) =>
    (address: string, options: ConnectOptions): Channel =>
      transport.connect(address, { ...options, headers });
  if (auth === undefined) return { connect: connector(() => ({ clientId })) };
  checkAuth(auth);
  if ('username' in auth && auth.username !== undefined) {
    const authorization = `Basic ${Buffer.from(`${auth.username}:${auth.password}`).toString('base64')}`;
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

/** The error messages quote no value, as any value may be a secret. */
function checkAuth(auth: ClientAuth): void {
  const { username, password, token, ...others } = Object(auth);
  const isText = (value: unknown): boolean => typeof value === 'string' && value !== '';
  const isToken = typeof token === 'function' && username === undefined && password === undefined;
  const isPassword = token === undefined && isText(username) && isText(password);
  if (!(isToken || isPassword) || Object.values(others).some((value) => value !== undefined))
    throw argumentError(
      '`auth` must be `{ username, password }` with two texts that are not empty, or `{ token: () => … }` with a function',
    );
  if (isPassword && username.includes(':'))
    throw argumentError('`auth.username` must have no colon; give the name without "User:"');
}
