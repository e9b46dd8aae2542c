import { Buffer } from 'node:buffer';
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { fileText } from '../../../base/config/file-text.ts';
import { BackupError } from '../../backup/errors.ts';
import { type PropertiesDeps, readSmall } from './files.ts';
import type { Setting } from './settings.ts';

export interface Block {
  readonly label: string;
  readonly pem: string;
}

const PEM = /-----BEGIN ([A-Z0-9 ]{1,40})-----((?:[^-]|-(?!-))*)-----END/g;
const JAVA_FORMATS = new Map([
  ['feedfeed', 'JKS'],
  ['cececece', 'JCEKS'],
]);

/** The keys and certificates of a store, whose format is told by its content. */
export async function readStore(
  { name, value }: Setting,
  passwordKey: string,
  password: string,
  deps: PropertiesDeps,
): Promise<Block[]> {
  if (!name.includes('.location ')) return pemBlocks(value);
  const bytes = await readSmall(value, `the file of ${name}`, deps);
  const format = JAVA_FORMATS.get(bytes.toString('hex', 0, 4));
  if (format !== undefined) {
    // The path has led to a file, so no other line has run into it.
    const [from, to] = [value, `${value}.p12`].map(shellWord);
    throw new BackupError(
      `${name} is a ${format} store, which Varve cannot read; point it to the result of: keytool -importkeystore -srckeystore ${from} -destkeystore ${to} -deststoretype PKCS12`,
    );
  }
  const blocks = pemBlocks(fileText(bytes));
  // PKCS#12 starts with the tag of a sequence.
  if (blocks.length > 0 || bytes[0] !== 0x30) return blocks;
  // Node's `pfx` reads neither a store without a key nor the RC2 of older versions of keytool.
  const { readPkcs12 } = await import('./read-pkcs12.ts');
  try {
    return pemBlocks(readPkcs12(bytes, password));
  } catch {
    throw new BackupError(
      `cannot open ${name} as PKCS#12; check ${passwordKey}, or convert the store to PEM with openssl pkcs12`,
    );
  }
}

const shellWord = (text: string): string =>
  /^[\w./:-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/** Restores the line breaks that OpenSSL needs and that a value in a properties file has lost. */
const pemBlocks = (text: string): Block[] =>
  [...text.matchAll(PEM)].map(([, label = '', body = '']) => {
    // The headers of OpenSSL's traditional encryption have to stay as they are.
    const lines = body.includes(':')
      ? body.trim()
      : Buffer.from(body, 'base64')
          .toString('base64')
          .replace(/.{64}(?=.)/g, '$&\n');
    return { label, pem: `-----BEGIN ${label}-----\n${lines}\n-----END ${label}-----\n` };
  });

export function certificatesOf(blocks: readonly Block[], name: string): X509Certificate[] {
  const found = blocks.filter(({ label }) => label.endsWith('CERTIFICATE'));
  if (found.length === 0) {
    throw new BackupError(`${name} holds no certificate; give one as PEM or PKCS#12`);
  }
  try {
    return found.map(({ pem }) => new X509Certificate(pem));
  } catch {
    throw new BackupError(`${name} holds a damaged certificate; copy it anew`);
  }
}

export function keyOf(blocks: readonly Block[], name: string, passphrase: string): KeyObject {
  const found = blocks.filter(({ label }) => label.endsWith('PRIVATE KEY'));
  if (found.length !== 1) {
    throw new BackupError(
      `${name} holds ${found.length} private keys; give PEM or PKCS#12 with only the key of the client`,
    );
  }
  try {
    return createPrivateKey({ key: found[0]!.pem, passphrase });
  } catch {
    throw new BackupError(
      `cannot read the key of ${name}; check ssl.key.password, or encrypt the key anew with openssl pkcs8 -topk8`,
    );
  }
}
