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
}

/** The last line of text begins so, and goes on with a MAC in base64 and a line feed. */
const LAST_LINE = '\n--- ';
const LAST_LINE_BYTES = LAST_LINE.length + 43 + 1;
const NONCE_BYTES = 16;
const PAYLOAD_KEY_BYTES = 32;

/** The text of a key file, which the program `age` takes, too. */
export async function newKey(): Promise<string> {
  const identity = await generateX25519Identity();
  return `# public key: ${await identityToRecipient(identity)}\n${identity}\n`;
}

/** A secret key of age. It makes and opens the headers of files. */
export class AgeKey {
  readonly file: string;
  /** Whoever knows the public key can forge files, so a store gets only its hash. */
  readonly hash: string;
  readonly #encrypter = new Encrypter();
  readonly #decrypter = new Decrypter();
  #headerBytes = 0;

  private constructor(file: string, identity: string, recipient: string) {
    this.file = file;
    this.hash = hash('sha256', recipient);
    this.#encrypter.addRecipient(recipient);
    this.#decrypter.addIdentity(identity);
  }

  static async parse({ file, text }: KeyFile): Promise<AgeKey> {
    const [identity = '', ...more] = text
      .split(/[\r\n]/)
      .map((line) => line.trim())
      .filter((line) => line !== '' && !line.startsWith('#'));
    // The library's message may quote the key.
    const recipient = await identityToRecipient(identity).catch(() => undefined);
    if (recipient === undefined || more.length > 0)
      throw new StoreError(
        `${file} must hold one secret key of age, a line that begins with AGE-SECRET-KEY-; "varve backup keygen FILE" makes one`,
      );
    const key = new AgeKey(file, identity, recipient);
    key.#headerBytes = (await key.newHeader()).length;
    return key;
  }

  /** The length of each header that this key makes. */
  get headerBytes(): number {
    return this.#headerBytes;
  }

  /**
   * A header with a new file key and nonce. The library makes only whole files, so it is that of an
   * empty one. The empty block must never be stored, as a real one may get the same nonce.
   */
  async newHeader(): Promise<Uint8Array> {
    return (await this.#encrypter.encrypt('')).slice(0, -TAG_BYTES);
  }

  /** @param start the first bytes of a file, or all */
  async openHeader(start: Uint8Array): Promise<Header | 'wrong key' | 'damaged'> {
    const lastLineAt = Buffer.from(start.buffer, start.byteOffset, start.length).indexOf(LAST_LINE);
    const nonceAt = lastLineAt + LAST_LINE_BYTES;
    const length = nonceAt + NONCE_BYTES;
    if (lastLineAt < 0 || start.length < length) return 'damaged';
    try {
      const fileKey = await this.#decrypter.decryptHeader(start.subarray(0, nonceAt));
      const nonce = start.subarray(nonceAt, length);
      const key = hkdfSync('sha256', fileKey, nonce, 'payload', PAYLOAD_KEY_BYTES);
      return { length, payloadKey: createSecretKey(new Uint8Array(key)) };
    } catch (error) {
      return (error as Error).message.includes('no identity matched') ? 'wrong key' : 'damaged';
    }
  }
}
