import type { ConnectionOptions } from 'node:tls';
import { BackupError } from '../../backup/errors.ts';
import type { PropertiesDeps } from './files.ts';
import { type Block, certificatesOf, keyOf, readStore } from './read-store.ts';
import type { Setting, Settings } from './settings.ts';

const HOST_CHECK = 'ssl.endpoint.identification.algorithm';

export async function readTls(
  settings: Settings,
  deps: PropertiesDeps,
): Promise<ConnectionOptions> {
  const open = (store: Setting, passwordKey: string): Promise<Block[]> =>
    readStore(store, passwordKey, settings.get(passwordKey)?.value ?? '', deps);
  const options: ConnectionOptions = {};

  const trust = settings.get(
    'ssl.truststore.certificates',
    'ssl.truststore.location',
    'ssl.ca.pem',
    'ssl.ca.location',
  );
  // `probe` is librdkafka's word for the usual authorities.
  if (trust !== undefined && trust.value !== 'probe') {
    options.ca = certificatesOf(await open(trust, 'ssl.truststore.password'), trust.name).map(
      String,
    );
    // Java trusts each certificate of the store, also one that is no root.
    options.allowPartialTrustChain = true;
  }
  if (settings.isEmpty(HOST_CHECK) || settings.get(HOST_CHECK)?.value.toLowerCase() === 'none') {
    options.checkServerIdentity = () => undefined;
  }

  const keys = settings.get(
    'ssl.keystore.key',
    'ssl.keystore.location',
    'ssl.key.pem',
    'ssl.key.location',
  );
  const chain = settings.get(
    'ssl.keystore.certificate.chain',
    'ssl.certificate.pem',
    'ssl.certificate.location',
  );
  if (keys === undefined) {
    if (chain === undefined) return options;
    throw new BackupError(`${chain.name} needs its key; set ssl.keystore.key or ssl.key.location`);
  }
  const blocks = await open(keys, 'ssl.keystore.password');
  const key = keyOf(blocks, keys.name, settings.get('ssl.key.password')?.value ?? '');
  const certificates = chain
    ? certificatesOf(await open(chain, 'ssl.keystore.password'), chain.name)
    : certificatesOf(
        blocks,
        `${keys.name}, without ssl.keystore.certificate.chain or ssl.certificate.location,`,
      );
  const own = certificates.find((certificate) => certificate.checkPrivateKey(key));
  if (own === undefined) {
    throw new BackupError(
      `${(chain ?? keys).name} has no certificate for the key of ${keys.name}; give a pair that belongs together`,
    );
  }
  // A store has no order, and may hold unrelated authorities. A set visits what is added to it.
  const path = new Set([own]);
  for (const certificate of path) {
    path.add(certificates.find((issuer) => certificate.checkIssued(issuer)) ?? certificate);
  }
  return {
    ...options,
    cert: [...path].join(''),
    key: key.export({ type: 'pkcs8', format: 'pem' }),
  };
}
