import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';

/** The hash of each SCRAM mechanism (RFC 5802, RFC 7677), and its size in bytes. */
export const SCRAM = {
  'SCRAM-SHA-256': { digest: 'sha256', bytes: 32 },
  'SCRAM-SHA-512': { digest: 'sha512', bytes: 64 },
} as const;
export type ScramMechanism = keyof typeof SCRAM;
export const SCRAM_MECHANISMS = Object.keys(SCRAM) as readonly ScramMechanism[];

export const isScram = (name: string): name is ScramMechanism => Object.hasOwn(SCRAM, name);

/** Kafka's limits. Its tools use the lower one. */
export const MIN_ITERATIONS = 4096;
export const MAX_ITERATIONS = 16_384;
export const SALT_BYTES = 24;

/** A password as it travels when it is set. It is as secret as the password. */
export interface SaltedPassword {
  readonly mechanism: ScramMechanism;
  readonly iterations: number;
  readonly salt: Uint8Array;
  readonly saltedPassword: Uint8Array;
}

/** What the cluster keeps of a password. It checks a login, and is not enough to make one. */
export interface Verifier extends Omit<SaltedPassword, 'saltedPassword'> {
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
}

export const hmac = (
  mechanism: ScramMechanism,
  key: Uint8Array | string,
  text: Uint8Array | string,
): Uint8Array => new Uint8Array(createHmac(SCRAM[mechanism].digest, key).update(text).digest());

export const hash = (mechanism: ScramMechanism, bytes: Uint8Array): Uint8Array =>
  new Uint8Array(createHash(SCRAM[mechanism].digest).update(bytes).digest());

export const verifierOf = ({ saltedPassword, ...rest }: SaltedPassword): Verifier => ({
  mechanism: rest.mechanism,
  iterations: rest.iterations,
  salt: rest.salt,
  storedKey: hash(rest.mechanism, hmac(rest.mechanism, saltedPassword, 'Client Key')),
  serverKey: hmac(rest.mechanism, saltedPassword, 'Server Key'),
});

/**
 * Salts a new password for each mechanism, in a few milliseconds. As in Kafka, a password is its
 * UTF-8 bytes, without SASLprep.
 */
export const saltPassword = (
  password: string,
  random: { bytes(count: number): Uint8Array },
): SaltedPassword[] =>
  SCRAM_MECHANISMS.map((mechanism) => {
    const { digest, bytes } = SCRAM[mechanism];
    const salt = random.bytes(SALT_BYTES);
    const salted = pbkdf2Sync(password, salt, MIN_ITERATIONS, bytes, digest);
    return { mechanism, iterations: MIN_ITERATIONS, salt, saltedPassword: new Uint8Array(salted) };
  });
