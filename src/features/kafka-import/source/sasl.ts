import { pbkdf2Sync } from 'node:crypto';
import {
  hash,
  hmac,
  MAX_ITERATIONS,
  MIN_ITERATIONS,
  SCRAM,
  type ScramMechanism,
} from '../../../base/codec/scram.ts';
import type { Random } from '../../../base/env/ports.ts';
import { BackupError } from '../../backup/errors.ts';
import type { Sasl } from '../properties/read-properties.ts';
import type { Ask } from './calls.ts';
import { check } from './errors.ts';

type Exchange = (message: string) => Promise<string>;

/** Logs in. Returns how many ms the login lasts, or 0 if it does not end. */
export async function logIn(ask: Ask, sasl: Sasl, random: Random): Promise<number> {
  const { mechanism } = sasl;
  const { errorCode, mechanisms } = await ask('saslHandshake', { mechanism });
  const errorMessage =
    mechanisms.length > 0 ? `it offers ${mechanisms.join(', ')}` : 'check security.protocol';
  check({ errorCode, errorMessage }, `take sasl.mechanism ${mechanism}`);
  let lifetimeMs = 0;
  const exchange: Exchange = async (message) => {
    const response = await ask('saslAuthenticate', { authBytes: Buffer.from(message) });
    check(response, 'take the login');
    lifetimeMs = response.sessionLifetimeMs;
    return Buffer.from(response.authBytes).toString();
  };
  const extensions = Object.entries(sasl.extensions).map(([key, value]) => `${key}=${value}`);
  if (sasl.mechanism === 'OAUTHBEARER') {
    const parts = ['n,,', `auth=Bearer ${await sasl.token()}`, ...extensions, '\x01'];
    // A reply is a refusal, whose reason follows once it is acknowledged (RFC 7628).
    if ((await exchange(parts.join('\x01'))) !== '') await exchange('\x01');
  } else if (sasl.mechanism === 'PLAIN') await exchange(`\0${sasl.username}\0${sasl.password}`);
  else await scram(exchange, sasl.mechanism, sasl, extensions, random);
  return lifetimeMs;
}

/** RFC 5802, without channel binding. */
async function scram(
  exchange: Exchange,
  mechanism: ScramMechanism,
  { username, password }: { readonly username: string; readonly password: string },
  extensions: readonly string[],
  random: Random,
): Promise<void> {
  const ownNonce = base64(random.bytes(24));
  const name = username.replaceAll('=', '=3D').replaceAll(',', '=2C');
  const first = [`n=${name}`, `r=${ownNonce}`, ...extensions].join(',');
  const challenge = await exchange(`n,,${first}`);
  const [, nonce = '', salt = '', count] = /^r=([^,]+),s=([^,]+),i=(\d+)/.exec(challenge) ?? [];
  const iterations = Number(count);
  if (
    !nonce.startsWith(ownNonce) ||
    !(iterations >= MIN_ITERATIONS && iterations <= MAX_ITERATIONS)
  )
    throw new BackupError(
      `the SCRAM challenge of Kafka has another nonce, or not ${MIN_ITERATIONS} to ${MAX_ITERATIONS} iterations`,
    );
  const { bytes, digest } = SCRAM[mechanism];
  const salted = pbkdf2Sync(password, Buffer.from(salt, 'base64'), iterations, bytes, digest);
  const clientKey = hmac(mechanism, salted, 'Client Key');
  const last = `c=biws,r=${nonce}`;
  const signed = `${first},${challenge},${last}`;
  const signature = hmac(mechanism, hash(mechanism, clientKey), signed);
  const reply = await exchange(
    `${last},p=${base64(clientKey.map((byte, at) => byte ^ signature[at]!))}`,
  );
  const expected = hmac(mechanism, hmac(mechanism, salted, 'Server Key'), signed);
  if (reply.split(',')[0] !== `v=${base64(expected)}`)
    throw new BackupError('the broker has not proved that it knows the password, as SCRAM demands');
}

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
