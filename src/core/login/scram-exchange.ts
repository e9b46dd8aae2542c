import { timingSafeEqual } from 'node:crypto';
import { hash, hmac, type ScramMechanism, type Verifier } from '../../base/codec/scram.ts';
import type { MetadataImage } from '../metadata/image.ts';
import { type Login, LoginError, loginOfUser, wrongPassword } from './login.ts';
import { falseVerifier } from './passwords.ts';
import { readGs2Header, saslName } from './sasl-messages.ts';

const CLIENT_FIRST = /^n=([^,]+),r=([\x21-\x2b\x2d-\x7e]{1,1024})(?:,(.*))?$/s;
const CLIENT_FINAL = /^(c=([^,]*),r=([^,]*)(?:,.*)?),p=([\w+/]+={0,2})$/s;

const base64 = (bytes: Uint8Array | string): string => Buffer.from(bytes).toString('base64');

/** The server's side of one SCRAM exchange (RFC 5802). Its steps throw `LoginError`. */
export class ScramExchange {
  readonly serverFirst: string;
  readonly #verifier: Verifier;
  readonly #name: string;
  readonly #header: string;
  readonly #clientFirst: string;
  readonly #clientNonce: string;
  readonly #nonce: string;

  constructor(
    image: MetadataImage,
    mechanism: ScramMechanism,
    message: string,
    serverNonce: string,
  ) {
    const { header, authorizationId, rest } = readGs2Header(message);
    const [, name, clientNonce, extensions = ''] = CLIENT_FIRST.exec(rest) ?? [];
    if (name === undefined) throw new LoginError('the first SCRAM message is malformed');
    if (/(?:^|,)tokenauth=true/.test(extensions))
      throw new LoginError('there are no delegation tokens');
    this.#name = saslName(name);
    if ((authorizationId ?? this.#name) !== this.#name)
      throw new LoginError('a user cannot log in as another one');
    const own = image.access.users
      .get(this.#name)
      ?.verifiers.find((each) => each.mechanism === mechanism);
    const standIn = falseVerifier(image, this.#name, mechanism);
    this.#verifier = own ?? standIn;
    this.#header = header;
    this.#clientFirst = rest;
    this.#clientNonce = clientNonce!;
    this.#nonce = clientNonce + serverNonce;
    this.serverFirst = `r=${this.#nonce},s=${base64(this.#verifier.salt)},i=${this.#verifier.iterations}`;
  }

  /**
   * @param image as it is now: the user may have been deleted, or have got another password, since
   *   the first message
   */
  finish(
    image: MetadataImage,
    message: string,
  ): { readonly login: Login; readonly serverFinal: string } {
    const [, withoutProof, binding, nonce, proofText] = CLIENT_FINAL.exec(message) ?? [];
    if (withoutProof === undefined) throw new LoginError('the last SCRAM message is malformed');
    if (binding !== base64(this.#header))
      throw new LoginError('the last SCRAM message has another channel binding than the first');
    // librdkafka before 2.6.1 sends its own nonce twice.
    if (nonce !== this.#nonce && nonce !== this.#clientNonce + this.#nonce)
      throw new LoginError('the last SCRAM message has another nonce than the broker has sent');
    const { mechanism, storedKey, serverKey } = this.#verifier;
    const signed = `${this.#clientFirst},${this.serverFirst},${withoutProof}`;
    const proof = Buffer.from(proofText!, 'base64');
    const clientKey = hmac(mechanism, storedKey, signed).map((byte, at) => byte ^ (proof[at] ?? 0));
    const isProved =
      timingSafeEqual(hash(mechanism, clientKey), storedKey) && proof.length === clientKey.length;
    const user = image.access.users.get(this.#name);
    if (!isProved || !user?.verifiers.includes(this.#verifier)) throw wrongPassword(user);
    return {
      login: loginOfUser(user),
      serverFinal: `v=${base64(hmac(mechanism, serverKey, signed))}`,
    };
  }
}
