import { nearestKey } from '../../../base/config/parse-settings.ts';
import type { Property } from './parse-properties.ts';

const under = (prefix: string, names: string): string[] =>
  names.split(' ').map((name) => `${prefix}.${name}`);

/** Used, refused where they matter, or without effect on a client's connection. */
const KNOWN = [
  'security.protocol',
  ...under('sasl', 'mechanism mechanisms jaas.config username password login.class'),
  ...under('sasl', 'login.callback.handler.class client.callback.handler.class'),
  'sasl.oauthbearer.token.endpoint.url',
  ...under('ssl', 'protocol client.auth endpoint.identification.algorithm ca.location ca.pem'),
  ...under('ssl', 'certificate.location certificate.pem key.location key.pem key.password'),
  ...under('ssl.truststore', 'type location password certificates'),
  ...under('ssl.keystore', 'type location password key certificate.chain'),
];
const OF_CONNECTION = [...KNOWN, 'bootstrap.servers', 'client.id'];
const KNOWN_GROUPS = /^sasl\.(?:kerberos|oauthbearer|login\.(?:refresh|retry|connect|read))\./;

const NODE_TLS = 'Varve uses TLS 1.2 or 1.3 of Node.js with its ciphers; remove the setting';
const IGNORED = new Map<string, string>([
  ...[
    ...under('ssl', 'cipher.suites enabled.protocols provider engine.factory.class curves.list'),
    ...under('ssl', 'keymanager.algorithm trustmanager.algorithm secure.random.implementation'),
    'security.providers',
  ].map((key) => [key, NODE_TLS] as const),
  ['ssl.crl.location', 'Varve checks no revocation lists; remove the setting'],
  [
    'enable.ssl.certificate.verification',
    'Varve always verifies certificates; give their authority in ssl.ca.location',
  ],
]);

/** Warnings about settings of the connection that have no effect. */
export function unusedSettings(properties: ReadonlyMap<string, Property>): string[] {
  return [...properties].flatMap(([key, { line, value }]) => {
    if (KNOWN.includes(key) || KNOWN_GROUPS.test(key)) return [];
    if (IGNORED.has(key)) {
      // `true` asks for the verification that Varve does anyway.
      if (/^(?:true)?$/.test(value.trim())) return [];
      return [`${key} (line ${line}) is ignored: ${IGNORED.get(key)}`];
    }
    // As in the files of Connect, MirrorMaker and Spring. The prefix may be a part of a password.
    const plain = OF_CONNECTION.find((each) => key.endsWith(`.${each}`));
    if (plain !== undefined && !key.includes('schema.registry.'))
      return [`line ${line} of the properties is ignored, as its key has a prefix; write ${plain}`];
    if (!/^(?:ssl|sasl|security)[._-]/i.test(key)) return [];
    const nearest = nearestKey(key.toLowerCase(), [...KNOWN, ...IGNORED.keys()]);
    const hint = nearest === undefined ? 'check its spelling' : `did you mean ${nearest}?`;
    return [`line ${line} of the properties has an unknown security setting; ${hint}`];
  });
}
