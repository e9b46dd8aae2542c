import { LoginError } from './login.ts';

/**
 * The functions of this file throw `LoginError`, whose message never repeats what the client has
 * sent.
 */

const MAX_MESSAGE_BYTES = 64 * 1024;

export function textOf(message: Uint8Array): string {
  if (message.length > MAX_MESSAGE_BYTES)
    throw new LoginError(`a message of a login has at most ${MAX_MESSAGE_BYTES} bytes`);
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(message);
  } catch {
    throw new LoginError('a message of the login is not UTF-8');
  }
}

/** RFC 4616. */
export function readPlain(message: string): { readonly name: string; readonly password: string } {
  const [authorizationId, name, password, more] = message.split('\0', 4);
  if (!name || !password || more !== undefined)
    throw new LoginError('a PLAIN message needs a user name and a password');
  if (authorizationId !== '' && authorizationId !== name)
    throw new LoginError('a user cannot log in as another one');
  return { name, password };
}

/**
 * RFC 5801. The flag `y` says that the client could bind the channel, and thinks that the server
 * cannot.
 */
export function readGs2Header(message: string): {
  readonly header: string;
  readonly authorizationId: string | undefined;
  readonly rest: string;
} {
  const [header, name] = /^[ny],(?:a=([^,]*))?,/.exec(message) ?? [];
  if (header === undefined)
    throw new LoginError(
      message.startsWith('p=')
        ? 'there is no channel binding'
        : 'the first message of the login is malformed',
    );
  return {
    header,
    authorizationId: name ? saslName(name) : undefined,
    rest: message.slice(header.length),
  };
}

export function saslName(escaped: string): string {
  if (/=(?!2C|3D)/.test(escaped)) throw new LoginError('a user name has = where =3D is right');
  return escaped.replace(/=2C|=3D/g, (code) => (code === '=2C' ? ',' : '='));
}

/** RFC 7628. Extensions are ignored, as Kafka ignores those that it does not know. */
export function readBearer(message: string): {
  readonly token: string;
  readonly authorizationId: string | undefined;
} {
  const { authorizationId, rest } = readGs2Header(message);
  const pairs = rest.startsWith('\x01') && rest.endsWith('\x01\x01') ? rest.split('\x01') : [];
  const [, token] =
    /^auth=bearer +(\S+)$/i.exec(pairs.find((pair) => pair.startsWith('auth=')) ?? '') ?? [];
  if (token === undefined)
    throw new LoginError('an OAUTHBEARER message needs auth=Bearer and a token');
  return { token, authorizationId };
}
