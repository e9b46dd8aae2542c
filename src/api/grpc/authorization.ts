import { LoginError } from '../../core/login/login.ts';

export type Secret =
  { readonly name: string; readonly password: string } | { readonly token: string };

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Reads the `authorization` header of a call (RFC 7617 and 6750).
 *
 * @throws LoginError that repeats nothing of the header
 */
export function readAuthorization(header: string): Secret {
  const [, scheme, value] = /^(basic|bearer) +([\w.~+/-]+=*)$/i.exec(header) ?? [];
  if (scheme === undefined || value === undefined)
    throw new LoginError('the authorization header must be "Basic BASE64" or "Bearer TOKEN"');
  if (scheme.toLowerCase() === 'bearer') return { token: value };
  const text = textOf(value);
  const colon = text.indexOf(':');
  if (colon < 1 || colon === text.length - 1)
    throw new LoginError('"Basic" must be followed by NAME:PASSWORD, in UTF-8 and then in base64');
  return { name: text.slice(0, colon), password: text.slice(colon + 1) };
}

/** Empty unless it is text in base64. Node's decoder alone would skip what it does not know. */
function textOf(base64: string): string {
  const bytes = Buffer.from(base64, 'base64');
  if (bytes.toString('base64') !== base64.padEnd(Math.ceil(base64.length / 4) * 4, '=')) return '';
  try {
    return utf8.decode(bytes);
  } catch {
    return '';
  }
}
