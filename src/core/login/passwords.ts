import { timingSafeEqual } from 'node:crypto';
import {
  hmac,
  MIN_ITERATIONS,
  SALT_BYTES,
  SCRAM,
  type ScramMechanism,
  type Verifier,
  verifierOf,
} from '../../base/codec/scram.ts';
import type { PasswordHashing, Random } from '../../base/env/ports.ts';
import { RecentMap } from '../../base/model/recent-map.ts';
import type { MetadataImage } from '../metadata/image.ts';
import type { CheckQueue } from './check-queue.ts';
import { type Login, loginOfUser, type Origin, wrongPassword } from './login.ts';

const MAX_REMEMBERED = 20_000;

export interface PasswordDeps {
  readonly random: Random;
  readonly hashing: PasswordHashing;
  image(): MetadataImage;
}

/** Checks passwords that come in the clear against the SCRAM verifiers. */
export class Passwords {
  readonly #deps: PasswordDeps;
  readonly #queue: CheckQueue;
  #secret: Uint8Array | undefined;
  /**
   * The verifier that a password has passed, by a keyed hash of address, name and password. With
   * the address in it, a guess from elsewhere always costs a wait in the queue.
   */
  readonly #passed = new RecentMap<string, Verifier>(MAX_REMEMBERED);

  constructor(deps: PasswordDeps, queue: CheckQueue) {
    this.#deps = deps;
    this.#queue = queue;
  }

  /** Rejects with `LoginError`, or with BROKER_OVERLOADED. */
  async check({ host, listener }: Origin, name: string, password: string): Promise<Login> {
    const { image, random } = this.#deps;
    this.#secret ??= random.bytes(32);
    const digest = hmac('SCRAM-SHA-256', this.#secret, JSON.stringify([host, name, password]));
    const key = Buffer.from(digest).toString('base64');
    const userNow = () => image().access.users.get(name);
    const isPassed = (): boolean => userNow()?.verifiers.includes(this.#passed.get(key)!) ?? false;
    if (!isPassed()) await this.#queue.run(host, key, () => this.#hash(key, name, password));
    // The user may have been deleted, or have got another password, meanwhile.
    if (!isPassed()) throw wrongPassword(userNow());
    const login = loginOfUser(userNow()!);
    // An application shows its password for each new call or connection. A browser shows only a
    // cookie.
    if (listener !== 'console') return login;
    return { ...login, storedKey: this.#passed.get(key)!.storedKey };
  }

  async #hash(key: string, name: string, password: string): Promise<void> {
    const image = this.#deps.image();
    const user = image.access.users.get(name);
    const verifier = user?.verifiers[0] ?? falseVerifier(image, name, 'SCRAM-SHA-256');
    const { mechanism, salt, iterations, storedKey } = verifier;
    const { pbkdf2 } = this.#deps.hashing;
    const saltedPassword = await pbkdf2(Buffer.from(password), salt, iterations, SCRAM[mechanism]);
    const given = verifierOf({ ...verifier, saltedPassword });
    if (!timingSafeEqual(given.storedKey, storedKey)) throw wrongPassword(user);
    this.#passed.set(key, verifier);
  }
}

/**
 * Stands in for the verifier of an unknown user, so that a login takes the same steps. Its salt is
 * the same on all brokers and at all times, and strangers cannot compute it.
 */
export function falseVerifier(
  { cluster }: MetadataImage,
  name: string,
  mechanism: ScramMechanism,
): Verifier {
  const salt = hmac(mechanism, cluster?.directoryId ?? '', name).subarray(0, SALT_BYTES);
  const zeros = new Uint8Array(SCRAM[mechanism].bytes);
  return { mechanism, iterations: MIN_ITERATIONS, salt, storedKey: zeros, serverKey: zeros };
}
