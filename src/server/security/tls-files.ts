import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { fileText } from '../../base/config/file-text.ts';
import { SettingError } from '../../base/config/setting.ts';
import type { FileSystem } from '../../base/env/ports.ts';
import { checkRenewal } from '../../base/rpc/check-renewal.ts';
import { certificatesIn } from '../../base/rpc/tls/renewals.ts';
import type { TlsOptions } from '../../base/rpc/transport.ts';
import type { Logger } from '../../base/telemetry/logger.ts';

/** Settings of the certificates of one listener. */
export interface TlsSettings {
  /** The beginning of their keys, such as `grpc.tls`. */
  readonly prefix: string;
  readonly certFile: string;
  readonly keyFile: string;
  readonly clientCaFile: string;
}

interface Content {
  readonly cert: Uint8Array;
  readonly key: Uint8Array;
  readonly ca: Uint8Array | undefined;
  /** When the first certificate of the chain expires, in ms since 1970. */
  readonly expiresMs: number;
  /** When the first authority expires that is in the chain, or trusted. Infinity without any. */
  readonly authorityExpiresMs: number;
}

/**
 * The certificates of a listener in PEM, as last read from their files. With `ca` the listener
 * requires a client certificate. A new connection uses the newest ones.
 */
export class Certificates {
  readonly settings: TlsSettings;
  readonly #files: FileSystem;
  readonly #listeners = new Set<() => void>();
  #content: Content;

  constructor(settings: TlsSettings, files: FileSystem, content: Content) {
    this.settings = settings;
    this.#files = files;
    this.#content = content;
  }

  get cert(): Uint8Array {
    return this.#content.cert;
  }

  get key(): Uint8Array {
    return this.#content.key;
  }

  get ca(): Uint8Array | undefined {
    return this.#content.ca;
  }

  get expiresMs(): number {
    return this.#content.expiresMs;
  }

  get authorityExpiresMs(): number {
    return this.#content.authorityExpiresMs;
  }

  latest(): TlsOptions {
    return this.#content;
  }

  /** Calls `listener` whenever the files have changed and were taken over. */
  whenRenewed(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /**
   * Reads the files again, and returns true if they have changed. After a rejection the old
   * certificates stay.
   */
  async renew(): Promise<boolean> {
    const before = this.#content;
    const content = await readContent(this.settings, this.#files);
    const isSame = (['cert', 'key', 'ca'] as const).every((part) =>
      Buffer.from(content[part] ?? []).equals(before[part] ?? Buffer.of()),
    );
    if (isSame) return false;
    checkRenewal(content, before);
    this.#content = content;
    for (const listener of this.#listeners) listener();
    return true;
  }
}

/**
 * The certificates of a listener, or nothing if none are set.
 *
 * @throws SettingError that names setting and file if they do not go together
 */
export async function readTlsFiles(
  settings: TlsSettings,
  files: FileSystem,
  logger: Pick<Logger, 'warn'>,
): Promise<Certificates | undefined> {
  const { prefix, certFile, keyFile, clientCaFile } = settings;
  if (certFile === '' && keyFile === '' && clientCaFile === '') return undefined;
  if (certFile === '' || keyFile === '') {
    throw new SettingError(
      certFile === '' ? `${prefix}.cert.file` : `${prefix}.key.file`,
      'TLS needs both a certificate and its private key',
    );
  }
  if ((await files.stat(keyFile))?.isOpenToAll) {
    const file = { setting: `${prefix}.key.file`, file: keyFile };
    logger.warn(file, 'every user of this machine can read this private key; chmod 600 ends that');
  }
  return new Certificates(settings, files, await readContent(settings, files));
}

async function readContent(
  { prefix, certFile, keyFile, clientCaFile }: TlsSettings,
  files: FileSystem,
): Promise<Content> {
  const readPem = async (path: string): Promise<Uint8Array> =>
    new TextEncoder().encode(fileText(await files.readFile(path)));
  const [cert, key, ca] = await Promise.all([
    readPem(certFile),
    readPem(keyFile),
    clientCaFile === '' ? undefined : readPem(clientCaFile),
  ]);
  const certificate = certificateOf(cert, `${prefix}.cert.file`, certFile);
  if (!certificate.checkPrivateKey(privateKeyOf(key, `${prefix}.key.file`, keyFile))) {
    throw new SettingError(
      `${prefix}.key.file`,
      `${keyFile} is not the private key of the certificate in ${certFile} (${prefix}.cert.file)`,
    );
  }
  if (ca !== undefined) certificateOf(ca, caKeyOf(prefix), clientCaFile);
  const authorities = [
    ...allIn(cert, `${prefix}.cert.file`, certFile).slice(1),
    ...allIn(ca, caKeyOf(prefix), clientCaFile),
  ];
  const expiresMs = Date.parse(certificate.validTo);
  return { cert, key, ca, expiresMs, authorityExpiresMs: firstExpiry(authorities) };
}

/** An authority that was issued again with the same key lasts as long as its newest certificate. */
function firstExpiry(authorities: readonly X509Certificate[]): number {
  const lastOf = ({ publicKey }: X509Certificate): number =>
    Math.max(
      ...authorities
        .filter((each) => each.publicKey.equals(publicKey))
        .map(({ validTo }) => Date.parse(validTo)),
    );
  return Math.min(...authorities.map(lastOf));
}

function allIn(pem: Uint8Array | undefined, key: string, file: string): X509Certificate[] {
  try {
    return certificatesIn(pem);
  } catch (cause) {
    throw Object.assign(new SettingError(key, `${file} holds a damaged certificate`), { cause });
  }
}

/** A node is both server and client of its peers, so their authority has a key without `client`. */
const caKeyOf = (prefix: string): string =>
  prefix === 'peer.tls' ? `${prefix}.ca.file` : `${prefix}.client.ca.file`;

function certificateOf(pem: Uint8Array, key: string, file: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (cause) {
    throw Object.assign(new SettingError(key, `${file} holds no certificate in PEM`), { cause });
  }
}

function privateKeyOf(pem: Uint8Array, key: string, file: string): KeyObject {
  try {
    return createPrivateKey(Buffer.from(pem));
  } catch (cause) {
    const problem = `${file} holds no private key in PEM that can be read without a passphrase`;
    throw Object.assign(new SettingError(key, problem), { cause });
  }
}
