import { fileURLToPath } from 'node:url';
import { isScram, type ScramMechanism } from '../../../base/codec/scram.ts';
import { fileText } from '../../../base/config/file-text.ts';
import { BackupError } from '../../backup/errors.ts';
import { type PropertiesDeps, readSmall } from './files.ts';
import { type Jaas, parseJaas } from './parse-jaas.ts';
import type { Setting, Settings } from './settings.ts';

export type Sasl =
  | {
      readonly mechanism: 'PLAIN' | ScramMechanism;
      readonly username: string;
      readonly password: string;
      /** `tokenauth=true` for a delegation token. */
      readonly extensions: Readonly<Record<string, string>>;
    }
  | {
      readonly mechanism: 'OAUTHBEARER';
      readonly extensions: Readonly<Record<string, string>>;
      /** Reads the file anew each time. */
      token(): Promise<string>;
    };

const MECHANISMS = 'PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER';
const TOKEN_URL = 'sasl.oauthbearer.token.endpoint.url';
const USE_TOKEN_FILE = `keep a current token in a file and set ${TOKEN_URL}=file:///PATH`;
const CLASS_KEYS = [
  'sasl.login.class',
  'sasl.login.callback.handler.class',
  'sasl.client.callback.handler.class',
  'sasl.oauthbearer.jwt.retriever.class',
];

export function readSasl(settings: Settings, deps: PropertiesDeps): Sasl {
  const mechanism = mechanismOf(settings.get('sasl.mechanism', 'sasl.mechanisms'));
  for (const setting of CLASS_KEYS.map((key) => settings.get(key))) {
    // Kafka's own classes do what the other settings say.
    if (setting === undefined || setting.value.startsWith('org.apache.kafka.')) continue;
    const wayOut = mechanism === 'OAUTHBEARER' ? USE_TOKEN_FILE : 'give a user and a password';
    throw new BackupError(
      `${setting.name} names a Java class, which Varve cannot run; remove it, and ${wayOut}`,
    );
  }
  const config = settings.get('sasl.jaas.config');
  const jaas = config && parseJaas(config);
  const modules =
    mechanism === 'OAUTHBEARER'
      ? ['OAuthBearerLoginModule']
      : ['PlainLoginModule', 'ScramLoginModule'];
  if (jaas !== undefined && !modules.includes(jaas.module)) {
    throw new BackupError(
      `${config!.name} has a login module that Varve cannot use for ${mechanism}; use ${modules.join(' or ')}`,
    );
  }
  if (mechanism === 'OAUTHBEARER') {
    return { mechanism, extensions: extensionsOf(jaas), token: tokenReader(settings, deps) };
  }
  const [username, password] = ['username', 'password'].map(
    (key) => jaas?.options.get(key) ?? settings.get(`sasl.${key}`)?.value,
  );
  if (!username || !password) {
    const note = deps.variables['KAFKA_OPTS']?.includes('java.security.auth.login.config')
      ? ' (the JAAS file in KAFKA_OPTS is not read)'
      : '';
    throw new BackupError(
      `${mechanism} needs username and password in sasl.jaas.config, or sasl.username and sasl.password${note}`,
    );
  }
  const isToken = isScram(mechanism) && /^true$/i.test(jaas?.options.get('tokenauth') ?? '');
  return { mechanism, username, password, extensions: isToken ? { tokenauth: 'true' } : {} };
}

function mechanismOf(setting: Setting | undefined): Sasl['mechanism'] {
  const name = setting?.value.toUpperCase() ?? 'GSSAPI';
  if (name === 'PLAIN' || name === 'OAUTHBEARER' || isScram(name)) return name;
  const subject = setting?.name ?? 'sasl.mechanism is not set, so it';
  const what = name === 'GSSAPI' || name === 'AWS_MSK_IAM' ? name : 'a mechanism';
  throw new BackupError(
    `${subject} is ${what}, which Varve does not support; use a listener with ${MECHANISMS}, or with client certificates`,
  );
}

function extensionsOf(jaas: Jaas | undefined): Record<string, string> {
  const entries = [...(jaas?.options ?? [])]
    .filter(([key]) => key.startsWith('extension_'))
    .map(([key, value]) => [key.slice('extension_'.length), value] as const);
  // RFC 7628 has no way to escape anything else.
  if (
    entries.some(
      ([key, value]) => !/^(?!auth$)[A-Za-z]+$/.test(key) || !/^[ -~\t\r\n]+$/.test(value),
    )
  ) {
    throw new BackupError(
      'sasl.jaas.config has an invalid extension_ option; use letters for its name (not auth) and printable ASCII for its value',
    );
  }
  return Object.fromEntries(entries);
}

function tokenReader(settings: Settings, deps: PropertiesDeps): () => Promise<string> {
  const url = settings.get(TOKEN_URL);
  let path: string;
  try {
    path = fileURLToPath(url?.value ?? '');
  } catch {
    throw new BackupError(
      `${url?.name ?? TOKEN_URL} is not a file: URL, and Varve does not request tokens; ${USE_TOKEN_FILE}`,
    );
  }
  const name = `the file of ${url!.name}`;
  return async () => {
    const token = fileText(await readSmall(path, name, deps)).trim();
    if (/^[\w.~+/-]+=*$/.test(token)) return token;
    throw new BackupError(`${name} holds no token; put only the access token into it, not JSON`);
  };
}
