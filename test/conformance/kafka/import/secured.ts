import { deepStrictEqual, doesNotMatch, match, strictEqual } from 'node:assert/strict';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from '../../../support/processes.ts';
import { execute } from '../../command.ts';
import { javaProperties } from '../access/attempts.ts';
import { CERTIFICATES } from '../listeners.ts';
import { startKafka } from '../server.ts';
import { runImport, startImport } from './import-command.ts';
import { sameRecords } from './move.ts';

const SECURITY = 'org.apache.kafka.common.security';
const PASSWORD = 'a-password';
const TOKEN_MS = 8_000;

/** At its first listener every client is a super user. */
export function startSecuredKafka(workspace) {
  const listener = 'listener.name.external';
  return startKafka(workspace, [
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:ANONYMOUS',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,EXTERNAL:SASL_SSL,TLS:SSL,MUTUAL:SSL,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN,OAUTHBEARER',
    `${listener}.scram-sha-512.sasl.jaas.config=${SECURITY}.scram.ScramLoginModule required;`,
    `${listener}.plain.sasl.jaas.config=${SECURITY}.plain.PlainLoginModule required user_mover="${PASSWORD}";`,
    // By default Kafka takes unsigned tokens, and checks their times.
    `${listener}.oauthbearer.sasl.jaas.config=${SECURITY}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";`,
    `${listener}.oauthbearer.connections.max.reauth.ms=3600000`,
    'offsets.topic.num.partitions=1',
    'group.initial.rebalance.delay.ms=0',
  ]);
}

/** Gives both users the least rights with which an import works. */
export async function addUsers({ onKafka }): Promise<void> {
  await onKafka('addUser', { user: 'mover', password: PASSWORD });
  const acls = ['User:mover', 'User:CN=varve test client'].flatMap((user) => [
    `allow|${user}|read|topic|prefixed|shop-`,
    `allow|${user}|describe_configs|topic|prefixed|shop-`,
    `allow|${user}|describe|group|literal|*`,
  ]);
  await onKafka('addAcls', { acls });
}

const saslOf = ({ kafka }, mechanism: string, secret: object = { password: PASSWORD }) =>
  javaProperties({
    server: kafka.listeners.named[1].server,
    ca: CERTIFICATES.ca,
    username: 'mover',
    mechanism,
    ...secret,
  });

function fileOf({ workspace }, name: string, text = ''): string {
  const file = join(workspace.makeFolder('import'), name);
  writeFileSync(file, text);
  return file;
}

const argsOf = (world, topic: string, properties: readonly string[]) => [
  ...[topic, '--from', fileOf(world, 'client.properties', properties.join('\n'))],
  // Varve enforces no rights here, and these users may not describe Kafka's cluster.
  ...['--keep-access-mode', '--force', ...world.to],
];

/** Moves a new topic and its group. `meanwhile` runs while the command waits for the operator. */
async function move(world, topic: string, properties, meanwhile = async () => {}) {
  const { onKafka, onVarve } = world;
  const group = `readers of ${topic}`;
  await onKafka('create', { topic, replicas: [[1]] });
  await onKafka('send', { topic, batches: 3, perBatch: 10 });
  await onKafka('commit', { topic, group, offsets: [12] });
  using command = startImport([...argsOf(world, topic, properties), '--finish']);
  await command.says('Then enter "yes"');
  await meanwhile();
  await onKafka('send', { topic });
  command.child.stdin.write('yes\n');
  const { stdout, stderr } = await command.succeeds();
  doesNotMatch(stderr, /warning/);
  sameRecords(await onVarve('read', { topic }), await onKafka('read', { topic }), topic);
  deepStrictEqual(await onVarve('offsets', { group }), await onKafka('offsets', { group }));
  return stdout;
}

function unsignedToken(expiresMs: number): string {
  const parts = [{ alg: 'none' }, { sub: 'mover', exp: expiresMs / 1000 }];
  return `${parts.map((each) => Buffer.from(JSON.stringify(each)).toString('base64url')).join('.')}.`;
}

export const securedChecks = {
  'SCRAM over TLS with a PKCS#12 truststore, and no right on the cluster': async (world) => {
    const store = join(world.workspace.makeFolder('store'), 'truststore.p12');
    await execute('keytool', [
      ...['-importcert', '-noprompt', '-file', CERTIFICATES.ca],
      ...['-keystore', store, '-storetype', 'PKCS12', '-storepass', PASSWORD],
    ]);
    const plan = await move(world, 'shop-scram', [
      ...saslOf(world, 'SCRAM-SHA-512'),
      'ssl.truststore.type=PKCS12',
      `ssl.truststore.location=${store}`,
      `ssl.truststore.password=${PASSWORD}`,
    ]);
    match(plan, /ACLs, which this user may not list/);
    match(plan, /disks: not checked/);
  },

  PLAIN: (world) => move(world, 'shop-plain', saslOf(world, 'PLAIN')),

  'a client certificate': (world) => {
    const { ca, client } = CERTIFICATES;
    const server = world.kafka.listeners.mutualTls;
    const properties = javaProperties({ mechanism: 'certificate', server, ca, ...client });
    return move(world, 'shop-certificate', properties);
  },

  'a token from a file, whose login expires twice': async (world) => {
    const tokenFile = fileOf(world, 'token');
    const renew = () => {
      writeFileSync(`${tokenFile}.new`, unsignedToken(Date.now() + TOKEN_MS));
      renameSync(`${tokenFile}.new`, tokenFile);
    };
    renew();
    using _ = setInterval(renew, 200);
    const properties = saslOf(world, 'OAUTHBEARER', { tokenFile });
    await move(world, 'shop-token', properties, () => sleep(2 * TOKEN_MS));
  },

  'a wrong password, an expired token and a missing right are named': async (world) => {
    await world.onKafka('create', { topic: 'secret', replicas: [[1]] });
    const tokenFile = fileOf(world, 'token', unsignedToken(Date.now() - 60_000));
    for (const [properties, reason] of [
      [saslOf(world, 'SCRAM-SHA-512', { password: 'wrong' }), /SASL_AUTHENTICATION_FAILED/],
      [saslOf(world, 'PLAIN', { password: 'wrong' }), /SASL_AUTHENTICATION_FAILED/],
      [saslOf(world, 'OAUTHBEARER', { tokenFile }), /SASL_AUTHENTICATION_FAILED/],
      [saslOf(world, 'SCRAM-SHA-256'), /it offers .*SCRAM-SHA-512/],
      [saslOf(world, 'PLAIN'), /TOPIC_AUTHORIZATION_FAILED; the import needs Read/],
    ]) {
      using command = startImport(argsOf(world, 'secret', properties));
      const { code, stderr } = await command.end();
      match(stderr, reason);
      strictEqual(code, 1);
    }
  },

  'the printed ACLs give Varve the same prefixes and denials': async (world) => {
    const { onKafka, onVarve, varve } = world;
    const acls = [
      'allow|User:clerk|all|topic|prefixed|shop-',
      'deny|User:clerk|write|topic|prefixed|shop-audit',
      'deny|User:*|read|group|literal|auditors',
      'allow|User:clerk|write|transactional_id|prefixed|till-',
      'allow|User:clerk|idempotent_write|cluster|literal|kafka-cluster',
    ];
    await onKafka('addAcls', { acls });
    const { code, stdout, stderr } = await run(['kafka', 'acls', ...world.from]);
    deepStrictEqual({ code, stderr }, { code: 0, stderr: '' });
    await varve.ask(1, 'config', 'set', 'access.mode=audit');
    // A denial for all users needs --yes.
    await varve.ask(1, 'apply', fileOf(world, 'acls.yaml', stdout), '--yes');
    deepStrictEqual(await onVarve('acls'), await onKafka('acls'));
  },

  'the plan names a share group': async (world) => {
    const topic = 'shop-jobs';
    await world.onKafka('create', { topic, replicas: [[1]] });
    await world.onKafka('share', { topic, group: 'workers' });
    const { stdout } = await runImport([
      ...argsOf(world, topic, saslOf(world, 'PLAIN')),
      '--dry-run',
    ]);
    match(stdout, /group workers: it is a share group/);
  },
};
