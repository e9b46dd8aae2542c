import { deepStrictEqual, doesNotMatch, match, rejects, strictEqual } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { Workspace } from '../../../../bench/run/workspace.ts';
import { until } from '../../../support/cluster-processes.ts';
import { KafkaCaller } from '../../../support/kafka-caller.ts';
import {
  type Ask,
  codesIn,
  errorsIn,
  furnish,
  logIn,
  namesOf,
  PASSWORD,
  ROWS,
  requestOf,
  titleOf,
  versionsIn,
  walkersOf,
} from '../../../support/kafka-rights.ts';
import { freePort } from '../../../support/ports.ts';
import { BrokerProcess } from '../../../support/processes.ts';
import { tokenIssuer } from '../../../support/token-issuer.ts';
import type { Suite } from '../../check.ts';
import { oneNode, startMirrorMaker } from '../beside-kafka/mirror-checks.ts';
import { TOOLS } from '../cluster/kafka-tool.ts';
import { javaClassPath } from '../disk/java-programs.ts';
import { javaProgram } from '../java-clients.ts';
import { BROKER, CERTIFICATES } from '../listeners.ts';
import { startKafka } from '../server.ts';
import {
  type Credentials,
  javaProperties,
  MECHANISMS,
  type Mechanism,
  outcomesOf,
  PROGRAMS,
} from './attempts.ts';

/**
 * `host:port` of the listeners of a broker that enforces rights. At `open` every client is a super
 * user.
 */
interface Secured {
  readonly open: string;
  readonly sasl: string;
}

interface Prepared extends AsyncDisposable {
  readonly workspace: Workspace;
  readonly classPath: readonly string[];
  readonly broker: BrokerProcess;
  readonly varve: Secured;
  readonly kafka: Secured;
  /** Of a user who may use the topics and groups `team-*`. */
  credentials(mechanism: Mechanism): Credentials;
}

const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
const sets = (settings: object): string[] =>
  Object.entries(settings).flatMap((pair) => ['--set', pair.join('=')]);
const REAUTH_MS = 4_000;

async function prepare(folder: string): Promise<Prepared> {
  const classPath = javaClassPath();
  await using stack = new AsyncDisposableStack();
  const workspace = stack.adopt(new Workspace(), (each) => each.close());
  const written = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const issuer = tokenIssuer();
  const token = issuer.token('alice', Date.now() + 3_600_000);
  const tokenFile = written('token', token);
  const team = { producer: 'team-*', consumer: 'team-*', group: 'team-*' };
  const access = {
    users: { admin: PASSWORD, alice: PASSWORD },
    grants: [
      { user: 'admin', admin: true },
      ...['alice', 'oidc:alice', 'CN=varve test client'].map((user) => ({ user, ...team })),
    ],
  };
  const [open, sasl, saslTls, mutual] = [
    await address(),
    await address(),
    await address(),
    await address(),
  ];
  const broker = stack.use(
    new BrokerProcess(
      join(folder, 'data'),
      ...sets({
        ...issuer.settings(pathToFileURL(written('keys.json', issuer.keys)).href),
        'access.mode': 'enforce',
        'access.file': written('access.yaml', JSON.stringify(access)),
        'super.users': 'User:ANONYMOUS',
        'auto.create.topics.enable': true,
        'kafka.tls.cert.file': BROKER.cert,
        'kafka.tls.key.file': BROKER.key,
        'kafka.tls.client.ca.file': CERTIFICATES.ca,
        'connections.max.reauth.ms': REAUTH_MS,
      }),
    ),
  );
  broker.kafkaAddress = `PLAINTEXT://${open},SASL_PLAINTEXT://${sasl},SASL_SSL://${saslTls},SSL://${mutual}`;
  const [kafka] = await Promise.all([startSecuredKafka(workspace), broker.start()]);
  const owned = stack.move();
  return {
    workspace,
    classPath,
    broker,
    kafka,
    varve: { open, sasl },
    credentials(mechanism) {
      const { ca, client } = CERTIFICATES;
      if (mechanism === 'certificate') return { mechanism, ca, server: mutual, ...client };
      const secret =
        mechanism === 'OAUTHBEARER'
          ? { token, tokenFile }
          : { username: 'alice', password: PASSWORD };
      return { mechanism, ca, server: saslTls, ...secret };
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

async function startSecuredKafka(workspace: Workspace): Promise<Secured> {
  const scram = 'org.apache.kafka.common.security.scram.ScramLoginModule required;';
  const { address: open, listeners } = await startKafka(workspace, [
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:ANONYMOUS',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,EXTERNAL:SASL_PLAINTEXT,TLS:SSL,MUTUAL:SSL,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms=SCRAM-SHA-256',
    `listener.name.external.scram-sha-256.sasl.jaas.config=${scram}`,
    ...[
      'group.initial.rebalance.delay.ms=0',
      'offsets.topic.num.partitions=1',
      'auto.create.topics.enable=true',
    ],
    ...['group.consumer.assignment.interval.ms=0', 'group.share.assignment.interval.ms=0'],
    ...['num.partitions', 'replication.factor', 'min.isr'].map(
      (each) => `share.coordinator.state.topic.${each}=1`,
    ),
  ]);
  return { open, sasl: listeners!.named[1]!.server };
}

/** Uses a connection of its own. */
async function calling<T>(server: string, use: (ask: Ask) => Promise<T>): Promise<T> {
  const caller = new KafkaCaller(server);
  const patience = setTimeout(() => caller.close(), 60_000);
  try {
    return await use((api, version, request) => caller.ask(api, version, request));
  } finally {
    clearTimeout(patience);
    caller.close();
  }
}

const call = (server: string, api: string, version: number, given: object) =>
  calling(server, (ask) => ask(api, version, requestOf(api, given)));

async function createTopic(server: string, name: string): Promise<void> {
  const shape = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
  deepStrictEqual(codesIn(await call(server, 'CreateTopics', 7, { name, ...shape })), []);
}

/** The fields of authorized operations in an answer. */
const operationsIn = (response: object): string[] =>
  JSON.stringify(response).match(/\w*authorizedOperations":\d+/gi) ?? [];

/** What each walker gets for each row, for names that exist and for some that do not. */
async function walk({ open, sasl }: Secured): Promise<Map<string, string>> {
  const secret = await calling(open, (ask) => furnish(ask, () => sleep(100)));
  const absent = namesOf('absent', new Uint8Array(16).fill(7));
  const outcomes = new Map<string, string>();
  for (const row of ROWS)
    for (const [walker, code] of walkersOf(row))
      for (const version of versionsIn(row)) {
        const missing =
          walker === 'member'
            ? { ...secret, topic: absent.topic, topicId: absent.topicId }
            : absent;
        // What a user who has the right gets for a missing name is no matter of rights.
        for (const names of code === 0 ? [secret] : [secret, missing]) {
          const response = await calling(sasl, async (ask) => {
            await logIn(ask, walker);
            return await ask(row.api, version, requestOf(row.api, row.given(names)));
          });
          const title = `${titleOf(row)} ${version} as ${walker}${names === secret ? '' : ', missing'}`;
          outcomes.set(
            title,
            [...errorsIn(response), ...new Set(operationsIn(response))].join(', '),
          );
        }
      }
  return outcomes;
}

/** The manual explains these. */
const DIFFERENCES = [
  'Metadata (all) 12 as member',
  ...['viewer', 'nobody'].map((walker) => `SaslHandshake 1 as ${walker}`),
  'DescribeTopicPartitions (all) 0 as member',
  ...[1, 2].map((version) => `ShareFetch ${version} as member, missing`),
  ...['Alter', 'Delete'].flatMap((verb) =>
    ['', ', missing'].map((which) => `${verb}ShareGroupOffsets 0 as member${which}`),
  ),
];

/** Kafka's tools, one after the other in one JVM. */
async function startTools({ workspace }: Prepared) {
  const { file, args } = await javaProgram('ToolRunner');
  const child = spawn(file, args, { stdio: ['pipe', 'pipe', 'ignore'], timeout: 180_000 });
  const responses = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const as = (credentials: Credentials) => {
    const settings = join(workspace.makeFolder('tools'), 'client.properties');
    writeFileSync(settings, javaProperties(credentials).join('\n'));
    const where = `--bootstrap-server ${credentials.server} --command-config ${settings}`;
    return async (tool: keyof typeof TOOLS, line: string): Promise<string> => {
      child.stdin.write(`${TOOLS[tool]} ${where} ${line}\n`);
      const [code, output = ''] = `${(await responses.next()).value}`.split(' ');
      const said = Buffer.from(output, 'base64').toString();
      if (code !== '0') throw new Error(`${tool} ${line} ended with ${code}: ${said}`);
      return said;
    };
  };
  return { as, [Symbol.dispose]: () => void child.kill('SIGKILL') };
}

const clientChecks = Object.keys(PROGRAMS).map((client) => {
  // kcat 1.7 cannot be given a token.
  const mechanisms = MECHANISMS.filter((each) => client !== 'kcat' || each !== 'OAUTHBEARER');
  const check = async ({ varve, credentials }: Prepared): Promise<void> => {
    const good = mechanisms.map((each) => ({
      ...credentials(each),
      topic: `team-${client.replace(/\W/g, '')}-${each}`,
    }));
    for (const { topic } of good) await createTopic(varve.open, topic);
    const [first] = good;
    const outcomes = await outcomesOf(client, [
      ...good,
      { ...first, topic: 'theirs' },
      { ...first, password: 'wrong' },
    ]);
    deepStrictEqual(
      outcomes.slice(0, -2),
      good.map(({ topic }) => topic),
    );
    match(outcomes.at(-2), /topic.?authorization|not authorized to access topic/i);
    match(outcomes.at(-1), /the user name or the password is wrong/);
  };
  return [
    `${client} writes and reads with ${mechanisms.join(', ')}, and says what is refused`,
    check,
  ];
});

export const accessSuite: Suite<Prepared> = {
  name: 'access',
  prepare,
  checks: {
    'every API tells a missing right where Kafka does, and with its code': async ({
      varve,
      kafka,
    }) => {
      const [ours, theirs] = await Promise.all([walk(varve), walk(kafka)]);
      const titles = [...ours.keys()].filter((title) => ours.get(title) !== theirs.get(title));
      const lines = titles.map(
        (title) => `${title}: ${ours.get(title)} | Kafka: ${theirs.get(title)}`,
      );
      deepStrictEqual(titles, DIFFERENCES, lines.join('\n'));
    },

    ...Object.fromEntries(clientChecks),

    'Java logs in again under load, and no send fails': async ({ varve, credentials }) => {
      await createTopic(varve.open, 'team-load');
      const attempt = { ...credentials('SCRAM-SHA-512'), topic: 'team-load', renewals: 2 };
      deepStrictEqual(await outcomesOf('Java', [attempt]), ['team-load']);
    },

    'kafka-configs and kafka-acls make a user who can work, and take that back': async (
      prepared,
    ) => {
      const { varve, credentials } = prepared;
      using tools = await startTools(prepared);
      const admin = tools.as({ ...credentials('PLAIN'), username: 'admin' });
      const bob = tools.as({ ...credentials('SCRAM-SHA-512'), username: 'bob', password: 'bobs' });
      const role =
        '--allow-principal User:bob --producer --topic bob- --resource-pattern-type prefixed';
      await createTopic(varve.open, 'bob-1');
      await admin(
        'kafka-configs',
        '--alter --user bob --add-config SCRAM-SHA-512=[iterations=8192,password=bobs]',
      );
      match(
        await admin('kafka-configs', '--describe --user bob'),
        /'bob' are SCRAM-SHA-512=iterations=8192/,
      );
      await admin('kafka-acls', `--add ${role}`);
      match(
        await admin('kafka-acls', '--list --topic bob-1 --resource-pattern-type match'),
        /principal=User:bob, host=\*, operation=WRITE, permissionType=ALLOW/,
      );
      const topics = async () => (await bob('kafka-topics', '--list')).match(/^\w+-.*/gm);
      deepStrictEqual(await topics(), ['bob-1']);
      await rejects(bob('kafka-acls', '--list'), /ClusterAuthorizationException/);
      await admin('kafka-acls', `--remove --force ${role}`);
      strictEqual(await topics(), null);
      await admin('kafka-configs', '--alter --user bob --delete-config SCRAM-SHA-512');
      await rejects(bob('kafka-topics', '--list'), /the user name or the password is wrong/);
    },

    'kafka-configs sets quotas of users, defaults and addresses, and access.mode': async (
      prepared,
    ) => {
      using tools = await startTools(prepared);
      const admin = tools.as({ ...prepared.credentials('SCRAM-SHA-256'), username: 'admin' });
      for (const [entity, setting, shown] of [
        [
          '--user carol --client-defaults',
          'producer_byte_rate=1024',
          "'carol', the default client-id are ",
        ],
        ['--user-defaults', 'controller_mutation_rate=500.5', 'the default user-principal are '],
        ['--ip 192.0.2.1', 'connection_creation_rate=7', "ip '192.0.2.1' are "],
        ['--broker-defaults', 'access.mode=enforce', ' '],
      ]) {
        await admin('kafka-configs', `--alter ${entity} --add-config ${setting}`);
        match(await admin('kafka-configs', `--describe ${entity}`), new RegExp(shown + setting));
      }
    },

    'MirrorMaker 2 copies ACLs from Kafka, and a cluster whose access control is off refuses them':
      async (prepared) => {
        const { workspace, kafka, varve, broker } = prepared;
        await using off = new BrokerProcess(workspace.makeFolder('off'));
        off.kafkaAddress = '127.0.0.1:0';
        await off.start();
        await createTopic(kafka.open, 'orders');
        const acl = {
          resourceType: 2,
          resourceName: 'orders',
          principal: 'User:reader',
          host: '*',
        };
        await call(kafka.open, 'CreateAcls', 3, { ...acl, operation: 3, permissionType: 3 });
        const secured = { ...prepared.credentials('SCRAM-SHA-256'), username: 'admin' };
        using mirror = await startMirrorMaker(prepared, [
          ...[
            'clusters = A, B, C',
            'A->B.enabled = true',
            'B->C.enabled = true',
            'topics = .*orders',
          ],
          ...[`A.bootstrap.servers = ${kafka.open}`, `C.bootstrap.servers = ${off.kafkaAddress}`],
          ...javaProperties(secured).map((line) => `B.${line}`),
          ...[
            'emit.heartbeats.enabled = false',
            'emit.checkpoints.enabled = false',
            'replication.factor = 1',
          ],
          ...['sync.topic.acls.interval.seconds = 1', 'refresh.topics.interval.seconds = 1'],
          ...['A', 'B', 'C'].flatMap((each) => oneNode(each, each)),
        ]);
        const hasCopy = (server: string, resourceNameFilter: string) => async () => {
          const filter = {
            resourceTypeFilter: 2,
            resourceNameFilter,
            operation: 3,
            permissionType: 3,
          };
          const { resources } = await call(server, 'DescribeAcls', 3, {
            ...filter,
            principalFilter: acl.principal,
            hostFilter: '*',
          });
          return resources.length === 1;
        };
        try {
          await until('the ACL is copied', hasCopy(varve.open, 'A.orders'), 120_000);
          const refusal = /sync ACL of topic B\.A\.orders\.\n.*access\.mode is off/;
          await until('the ACL is refused', () => refusal.test(mirror.log()), 120_000);
        } catch (error) {
          throw new Error(`${error}\n${mirror.log().slice(-3_000)}`);
        }
        doesNotMatch(mirror.log(), /^(ERROR|WARN).*acl(?! of topic B\.A\.orders)/im);
        strictEqual(`${broker.log}${off.log}`.includes('unexpected error'), false);
      },

    'the log of the broker has no password and no token': async ({ broker, credentials }) => {
      match(broker.log, /SASL_AUTHENTICATION_FAILED/);
      for (const secret of [PASSWORD, 'bobs', credentials('OAUTHBEARER').token])
        strictEqual(broker.log.includes(secret), false);
    },
  },
};
