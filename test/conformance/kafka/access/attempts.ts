import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { finished } from '../../../support/processes.ts';
import { installOnce, textOf } from '../../cache.ts';
import { execute } from '../../command.ts';
import type { Client, Program } from '../client.ts';
import { JVM_FLAGS, javaClassPath } from '../disk/java-programs.ts';
import { kafkaJavascript } from '../kafka-javascript.ts';
import { kcat } from '../kcat.ts';
import { kafkajs, platformatic } from '../node-clients.ts';
import { confluentKafka, kafkaPython } from '../python-clients.ts';

const here = import.meta.dirname;

export const MECHANISMS = [
  'SCRAM-SHA-256',
  'SCRAM-SHA-512',
  'PLAIN',
  'OAUTHBEARER',
  'certificate',
] as const;
export type Mechanism = (typeof MECHANISMS)[number];

/** How a client gets in, over TLS. `ca`, `cert`, `key` and `tokenFile` are paths. */
export interface Credentials {
  readonly server: string;
  readonly mechanism: Mechanism;
  readonly ca: string;
  readonly username?: string;
  readonly password?: string;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly cert?: string;
  readonly key?: string;
}

/**
 * A client logs in, writes the name of the topic into it, and reads that in a group of the same
 * name.
 */
export interface Attempt extends Credentials {
  readonly topic: string;
  /** Only for Java: it writes and reads many records, until it has logged in again so often. */
  readonly renewals?: number;
}

const LOGIN_MODULES = {
  SCRAM: 'scram.Scram',
  PLAIN: 'plain.Plain',
  OAUTH: 'oauthbearer.OAuthBearer',
};

/** The lines of a properties file for the Java client and Kafka's tools. */
export function javaProperties(given: Credentials): string[] {
  const { server, mechanism, ca, username, password, tokenFile, cert, key } = given;
  const pem = (path: string): string => readFileSync(path, 'utf8').replaceAll('\n', '\\n');
  const tls = [
    `bootstrap.servers=${server}`,
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${ca}`,
  ];
  if (mechanism === 'certificate')
    return [
      ...tls,
      'security.protocol=SSL',
      'ssl.keystore.type=PEM',
      `ssl.keystore.certificate.chain=${pem(cert!)}`,
      `ssl.keystore.key=${pem(key!)}`,
    ];
  const security = 'org.apache.kafka.common.security';
  const module = `${security}.${LOGIN_MODULES[mechanism.slice(0, 5)]}LoginModule required`;
  const sasl = [...tls, 'security.protocol=SASL_SSL', `sasl.mechanism=${mechanism}`];
  if (tokenFile === undefined)
    return [...sasl, `sasl.jaas.config=${module} username="${username}" password="${password}";`];
  return [
    ...[
      ...sasl,
      `sasl.jaas.config=${module};`,
      `sasl.oauthbearer.token.endpoint.url=file:${tokenFile}`,
    ],
    `sasl.login.callback.handler.class=${security}.oauthbearer.OAuthBearerLoginCallbackHandler`,
  ];
}

const librdkafkaSettings = ({
  server,
  mechanism,
  ca,
  username,
  password,
  cert,
  key,
}: Credentials) => ({
  'bootstrap.servers': server,
  'ssl.ca.location': ca,
  'security.protocol': cert ? 'ssl' : 'sasl_ssl',
  'ssl.certificate.location': cert,
  'ssl.key.location': key,
  'sasl.mechanism': cert ? undefined : mechanism,
  'sasl.username': username,
  'sasl.password': password,
});

const inScript = (client: Client, script: string) => async (): Promise<Program> => ({
  ...(await client.prepare()),
  args: [join(here, script), client.id],
});

/**
 * Each program takes its attempts as JSON, and prints a line for each: the value that it has read,
 * or its error.
 */
export const PROGRAMS = {
  Java: async (attempts: readonly Attempt[]): Promise<Program> => {
    const urls = attempts.flatMap(({ tokenFile }) => (tokenFile ? `file:${tokenFile}` : []));
    const classPath = javaClassPath(join(here, 'java/')).join(delimiter);
    const allowed = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${urls}`;
    return { file: 'java', args: [...JVM_FLAGS, allowed, '-cp', classPath, 'Login'] };
  },
  'confluent-kafka': inScript(confluentKafka, 'login.py'),
  'kafka-javascript': inScript(kafkaJavascript, 'login.mjs'),
  kcat: inScript(kcat, 'login.mjs'),
  kafkajs: inScript(kafkajs, 'login.mjs'),
  '@platformatic/kafka': inScript(platformatic, 'login.mjs'),
  'kafka-python': inScript(kafkaPython, 'login.py'),
  'franz-go': async (): Promise<Program> => {
    const cwd = join(here, 'franz-go');
    const built = await installOnce(
      'franz-go-login',
      textOf(cwd, '.go') + textOf(cwd, '.mod'),
      async (to) => {
        await execute('go', ['build', '-buildvcs=false', '-o', join(to, 'login'), '.'], { cwd });
      },
    );
    return { file: join(built, 'login'), args: [] };
  },
};

export async function outcomesOf(
  client: keyof typeof PROGRAMS,
  attempts: readonly Attempt[],
): Promise<string[]> {
  const { file, args, env } = await PROGRAMS[client](attempts);
  const job = attempts.map((each) => ({
    ...each,
    properties: javaProperties(each).join('\n'),
    librdkafka: librdkafkaSettings(each),
  }));
  const options = { env: { ...process.env, ...env }, timeout: 120_000 };
  const { stdout, stderr } = await finished(spawn(file, [...args, JSON.stringify(job)], options));
  const lines = stdout.split('\n').filter((line) => line.startsWith('{"outcome"'));
  if (lines.length < attempts.length) throw new Error(`${client} ended early:\n${stdout}${stderr}`);
  return lines.map((line) => JSON.parse(line).outcome);
}
