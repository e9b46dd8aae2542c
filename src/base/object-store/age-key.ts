import { createSecretKey, hash, hkdfSync, type KeyObject } from 'node:crypto';
import { Decrypter, Encrypter, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { TAG_BYTES } from './age-blocks.ts';
import { StoreError } from './store.ts';

export interface KeyFile {
  readonly file: string;
  readonly text: string;
}

/** What comes before the blocks of an age file: its lines of text, and the nonce. */
export interface Header {
  readonly length: number;
  readonly payloadKey: KeyObject;
  /** The id of the key that has opened it. */
  readonly keyId: string;
}

/** The last line of text begins so, and goes on with a MAC in base64 and a line feed. */
const LAST_LINE = '\n--- ';
const LAST_LINE_BYTES = LAST_LINE.length + 43 + 1;
const NONCE_BYTES = 16;
const PAYLOAD_KEY_BYTES = 32;
/** A header does not name its key, so a read tries each in turn. */
const MAX_KEYS = 32;

/** What the operator knows a key by. */
export const keyIdOf = (keyHash: string): string => keyHash.slice(0, 8);

/** The text of a key file, which the program `age` takes, too. */
export async function newKey(): Promise<string> {
  const identity = await generateX25519Identity();
  return `# public key: ${await identityToRecipient(identity)}\n${identity}\n`;
}

interface Identity {
  /** Whoever knows the public key can forge files, so a store gets only its hash. */
  readonly hash: string;
  readonly encrypter: Encrypter;
  readonly decrypter: Decrypter;
  readonly headerBytes: number;
}

async function identityOf(line: string): Promise<Identity> {
  const recipient = await identityToRecipient(line);
  const [encrypter, decrypter] = [new Encrypter(), new Decrypter()];
  encrypter.addRecipient(recipient);
  decrypter.addIdentity(line);
  const headerBytes = (await encrypter.encrypt('')).length - TAG_BYTES;
  return { hash: hash('sha256', recipient), encrypter, decrypter, headerBytes };
}

/** The secret keys of a key file. The first makes the headers of files, and all open them. */
export class AgeKey {
  readonly file: string;
  /** In the order of the file. */
  readonly hashes: readonly string[];
  readonly ids: readonly string[];
  /** The length of each header that these keys make. */
  readonly headerBytes: number;
  readonly #identities: readonly Identity[];

  private constructor(file: string, identities: readonly Identity[]) {
    this.file = file;
    this.hashes = identities.map((each) => each.hash);
    this.ids = this.hashes.map(keyIdOf);
    this.headerBytes = identities[0]!.headerBytes;
    this.#identities = identities;
  }

  static async parse({ file, text }: KeyFile): Promise<AgeKey> {
    const lines = text
      .split(/[\r\n]/)
      .map((line) => line.trim())
      .filter((line) => line !== '' && !line.startsWith('#'));
    // The library's message may quote the key.
    const identities = await Promise.all(lines.slice(0, MAX_KEYS).map(identityOf)).catch(() => []);
    if (lines.length === 0 || new Set(identities.map((each) => each.hash)).size < lines.length)
      throw new StoreError(
        `${file} must hold one secret key of age, or up to ${MAX_KEYS} different ones, each a line that begins with AGE-SECRET-KEY-; "varve backup keygen FILE" makes one`,
      );
    // A listing derives the size of each object from the one length of the headers.
    if (new Set(identities.map(({ headerBytes }) => headerBytes)).size > 1)
      throw new StoreError(`${file} mixes post-quantum keys with others; use keys of one type`);
    return new AgeKey(file, identities);
  }

  /**
   * A header with a new file key and nonce. The library makes only whole files, so it is that of an
   * empty one. The empty block must never be stored, as a real one may get the same nonce.
   */
  async newHeader(): Promise<Uint8Array> {
    return (await this.#identities[0]!.encrypter.encrypt('')).slice(0, -TAG_BYTES);
  }

  /** @param start the first bytes of a file, or all */
  async openHeader(start: Uint8Array): Promise<Header | 'wrong key' | 'damaged'> {
    const lastLineAt = Buffer.from(start.buffer, start.byteOffset, start.length).indexOf(LAST_LINE);
    const nonceAt = lastLineAt + LAST_LINE_BYTES;
    const length = nonceAt + NONCE_BYTES;
    if (lastLineAt < 0 || start.length < length) return 'damaged';
    for (const [at, { decrypter }] of this.#identities.entries()) {
      try {
        const fileKey = await decrypter.decryptHeader(start.subarray(0, nonceAt));
        const nonce = start.subarray(nonceAt, length);
        const key = hkdfSync('sha256', fileKey, nonce, 'payload', PAYLOAD_KEY_BYTES);
        return { length, payloadKey: createSecretKey(new Uint8Array(key)), keyId: this.ids[at]! };
      } catch (error) {
        if (!(error as Error).message.includes('no identity matched')) return 'damaged';
      }
    }
    return 'wrong key';
  }
}
