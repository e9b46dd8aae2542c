import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { connect, headerText } from '../../src/client/main.ts';
import { until } from '../support/cluster-processes.ts';
import { example, examplesOf, root, usersPages } from '../support/examples.ts';
import {
  BrokerProcess,
  entryOf,
  finished,
  LineOutput,
  TemporaryFolder,
} from '../support/processes.ts';

/**
 * The examples of the manual, as they stand there, but for the address and the folder. Conformance
 * runs the others.
 */

const folder = new TemporaryFolder();
const broker = new BrokerProcess(`${folder.path}/data`);

/** Makes the folder a project whose package `varve` leads to this version. */
function installPackage(): void {
  const varve = `${folder.path}/node_modules/varve`;
  mkdirSync(varve, { recursive: true });
  writeFileSync(`${folder.path}/package.json`, '{ "type": "module" }');
  writeFileSync(`${varve}/package.json`, '{ "type": "module", "exports": { "./*": "./*.js" } }');
  for (const name of ['valibot', 'kafkajs'])
    symlinkSync(`${root}node_modules/${name}`, `${folder.path}/node_modules/${name}`);
  for (const entry of ['client', 'testing'] as const) {
    writeFileSync(`${varve}/${entry}.js`, `export * from '${entryOf(entry)}';`);
    writeFileSync(`${varve}/${entry}.d.ts`, `export * from '${root}src/${entry}/main.ts';`);
  }
}

beforeAll(() => {
  installPackage();
  return broker.start();
});
afterAll(async () => {
  await broker.kill();
  folder[Symbol.dispose]();
});

let programs = 0;

function save(code: string): string {
  const path = `${folder.path}/example-${++programs}.ts`;
  writeFileSync(path, code.replaceAll('127.0.0.1:9095', broker.address));
  return path;
}

function start(code: string) {
  const child = spawn(process.execPath, [save(code)], { cwd: folder.path });
  const [output, errors] = [new LineOutput(child.stdout), new LineOutput(child.stderr)];
  return { child, output, errors, closed: once(child, 'close') };
}

/** What a program prints. It must end well: by itself, or by Ctrl-C after `lines`. */
async function run(code: string, lines?: number, warning?: string): Promise<string> {
  const { child, output, errors, closed } = start(code);
  if (lines !== undefined) await output.reached(lines).then(() => child.kill('SIGINT'));
  const [exitCode] = await closed;
  expect({ exitCode, errors: errors.text }, output.text).toEqual({
    exitCode: 0,
    errors: warning === undefined ? '' : expect.stringContaining(warning),
  });
  return output.text;
}

test('all TypeScript compiles with `strict`', async () => {
  writeFileSync(`${folder.path}/cards.ts`, example('src/manual/start/tutorial.md', 'Store events'));
  const examples = usersPages().flatMap((page) => examplesOf(page));
  // The conformance suites `postgres` and `schema-registry` have these packages, and compile the
  // blocks that use them.
  const files = examples.flatMap(({ language, code }) =>
    ['ts', 'typescript'].includes(language) && !/from '(pg'|@confluentinc)/.test(code)
      ? save(code)
      : [],
  );
  const options = [
    ...['--noEmit', '--strict', '--skipLibCheck', '--allowImportingTsExtensions'],
    ...[
      '--module',
      'nodenext',
      '--target',
      'esnext',
      '--lib',
      'es2024,esnext.disposable,esnext.iterator',
    ],
    ...['--typeRoots', `${root}node_modules/@types`, '--types', 'node'],
  ];
  const tsc = [`${root}node_modules/typescript/bin/tsc`, ...options, ...files];
  const { code, stdout } = await finished(spawn(process.execPath, tsc, { cwd: folder.path }));
  expect({ code, stdout }).toEqual({ code: 0, stdout: '' });
});

test('a deleted topic comes back as the manual says, also when a producer has taken its name', async () => {
  const script = `
    set -euo pipefail
    varve() { "${process.execPath}" "${entryOf('cli')}" "\${@//orders/undone}"; }
    varve topic create orders
    echo old | varve produce orders
    varve topic delete orders
    ${example('src/manual/operating/undelete.md', 'Undelete a topic')}
    varve topic delete orders
    OLD_ID=$(varve topic list --deleted | awk '$1 == "undone" { print $5 }')
    varve topic create orders
    echo new | varve produce orders
    ${example('src/manual/operating/undelete.md', 'If the name is taken').replace('OLD_ID', '$OLD_ID')}
    varve consume orders --from earliest --until-end
    varve consume orders-new --from earliest --until-end`;
  const env = { ...process.env, VARVE_BROKERS: broker.address };
  const { code, stdout, stderr } = await finished(
    spawn('bash', ['--norc', '-c', script], { env, stdio: ['ignore', 'pipe', 'pipe'] }),
  );
  expect(code, stderr).toBe(0);
  expect(stdout).toMatch(/\nold\nnew\n$/);
});

test('balancing is turned on, and repair off, as the manual says', async () => {
  const script = `
    set -euo pipefail
    varve() { "${process.execPath}" "${entryOf('cli')}" "$@"; }
    ${example('src/manual/operating/repair.md', 'Automatic repair and balancing')}
    varve config show | grep '^cluster.repair '
    ${example('src/manual/operating/repair.md', 'Stop it')}
    varve config show | grep '^cluster.repair '`;
  const env = { ...process.env, VARVE_BROKERS: broker.address };
  const { code, stdout, stderr } = await finished(
    spawn('bash', ['--norc', '-c', script], { env, stdio: ['ignore', 'pipe', 'pipe'] }),
  );
  expect(code, stderr).toBe(0);
  expect(stdout).toMatch(/^cluster\.repair +balance\b.*^cluster\.repair +off\b/ms);
});

test('the commands can be typed one after another', async () => {
  const commands = example('src/manual/guides/command-line.md', 'Use the command line').replaceAll(
    'varve-data/node-1',
    `${folder.path}/data`,
  );
  const script = `
    set -euo pipefail
    cd ${folder.path}
    varve() { "${process.execPath}" "${entryOf('cli')}" "$@"; }
    npx() { "$@"; }
    ${example('README.md', 'Try it')}
    varve topic delete greetings
    printf 'en\thello\n' >lines.txt
    ${commands}`;
  const env = { ...process.env, VARVE_BROKERS: broker.address };
  const { code, stdout, stderr } = await finished(
    spawn('bash', ['--norc', '-c', script], { env, stdio: ['ignore', 'pipe', 'pipe'] }),
  );
  expect(stderr).toBe('');
  expect(code).toBe(0);
  expect(stdout.split('\n')).toEqual(expect.arrayContaining(['hello', 'bonjour']));
});

test('the commands for events and tables do what their comments say', async () => {
  const script = `
    set -euo pipefail
    varve() { "${process.execPath}" "${entryOf('cli')}" "$@"; }
    ${example('src/manual/guides/command-line.md', 'Events and tables')}`;

  const env = { ...process.env, VARVE_BROKERS: broker.address };
  const { code, stdout, stderr } = await finished(
    spawn('bash', ['--norc', '-c', script], { env, stdio: ['ignore', 'pipe', 'pipe'] }),
  );
  expect(stderr).toMatch(/^varve: key "ann" of ledgers has version 1, .*\n$/);
  expect(stdout).toMatch(
    /\n0\n1\nrefused with 4\n0\t\S+Z\t-\tdeposited 100\n1\t\S+Z\t-\twithdrew 80\n2\n/,
  );
  expect(stdout).toContain('\n0\n{"key":"tea","version":0,"value":"4.50"}\nnone\n');
  expect(code).toBe(0);
});

test('the commands for queues do what their comments say', async () => {
  const script = `
    set -euo pipefail
    varve() { "${process.execPath}" "${entryOf('cli')}" "$@"; }
    ${example('src/manual/guides/command-line.md', 'Queues')}`;
  const env = { ...process.env, VARVE_BROKERS: broker.address };
  const { code, stdout, stderr } = await finished(
    spawn('bash', ['--norc', '-c', script], { env, stdio: ['ignore', 'pipe', 'pipe'] }),
  );
  expect({ code, stderr }).toEqual({
    code: 0,
    stderr: expect.stringMatching(/^warning: this drops 1 job.*\n$/),
  });
  expect(stdout).toContain('\nbillers: 1 waiting, 0 running, 0 retrying, 0 dead\n');
  expect(stdout).toMatch(/\ninvoices\/0\/0 +waiting .* invoice 17 .*\ndropped 1 job of billers\n/s);
  expect(stdout).toContain(
    '\nmoved 0 dead letters back to billers\ndiscarded 0 dead letters of billers\nbillers goes on at these offsets\n',
  );
});

test('the commands for schedules do what their comments say', async () => {
  const script = `
    set -euo pipefail
    varve() { "${process.execPath}" "${entryOf('cli')}" "$@"; }
    ${example('src/manual/guides/command-line.md', 'Schedules')}`;
  const env = { ...process.env, VARVE_BROKERS: broker.address };
  const { code, stdout, stderr } = await finished(
    spawn('bash', ['--norc', '-c', script], { env, stdio: ['ignore', 'pipe', 'pipe'] }),
  );
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  expect(stdout).toMatch(/^weekly .* 0 8 \* \* MON \(Europe\/Berlin\) .*\{"to":"all"\}$/m);
  expect(stdout).toContain('\ncancelled pulse for digests\n');
});

test('the TypeScript client sends, and reads that and what the commands sent', async () => {
  const { child, output, errors, closed } = start(example('README.md', 'From TypeScript'));
  await output.reached(2);
  child.kill();
  await closed;
  expect(errors.text).toBe('');
  expect(output.text).toMatch(/^\d \d hola$/m);
});

test.concurrent('a worker that is killed is followed by one that goes on, and nothing is skipped', async ({
  expect,
}) => {
  await using client = await connect({ brokers: [broker.address] });
  const producer = client.producer({ value: 'string' });
  const send = (from: number, to: number) =>
    Promise.all(
      Array.from({ length: to - from }, (_, at) =>
        producer.send({ topic: 'greetings', value: `no. ${from + at}` }),
      ),
    );
  await client.admin().createTopics([{ name: 'greetings', partitionCount: 3 }]);
  const worker = example('src/manual/guides/groups.md', 'Share the work in a group').replace(
    /group: .*'/,
    "group: 'greeters', topics: ['greetings'], value: 'string'",
  );
  await send(0, 100);
  const first = start(worker);
  await first.output.reached(50);
  first.child.kill('SIGKILL');
  await first.closed;
  const second = start(worker);
  await send(100, 200);
  const greeted = () => new Set(`${first.output.text}${second.output.text}`.match(/no\. \d+/g));
  await until('all are greeted', async () => greeted().size === 200);
  second.child.kill('SIGINT');
  const [code] = await second.closed;
  expect({ code, errors: second.errors.text }).toEqual({ code: 0, errors: '' });
});

// These run while the group waits for the session of the killed worker to end.

test.concurrent('the programs of the page on event stores run in their order', async ({
  expect,
}) => {
  await run(example('src/manual/guides/event-store.md', 'Create the topics'));
  expect(await run(example('src/manual/guides/event-store.md', 'Append and read'))).toBe(
    "[ { key: 'ann', expected: 0, actual: 1 } ]\n0 { amount: 100 }\n1 { amount: -30 }\n",
  );
  expect(await run(example('src/manual/guides/event-store.md', 'Who wrote this?'))).toMatch(
    /^20\S+Z User:ANONYMOUS { amount: 100 } 100\n20\S+Z User:ANONYMOUS { amount: -30 } 70\n$/,
  );
  expect(await run(example('src/manual/guides/schemas.md', 'Validate records with a schema'))).toBe(
    'SERIALIZATION_FAILED\n',
  );
  const printed = await Promise.all([
    run(example('src/manual/guides/commands.md', 'Handle commands')),
    run(example('src/manual/guides/tables.md', 'Keep values in a table')),
  ]);
  expect(printed).toEqual([
    'true [ { amount: -50 } ] { balance: 20 }\n',
    '{ value: 4, version: 1 }\n',
  ]);

  const total = example('src/manual/guides/read-your-write.md', 'Read your own write');
  const database = example('src/manual/guides/database.md', 'Another database');
  const killedAt = (code: string, line: string) =>
    start(code.replace(line, "process.kill(process.pid, 'SIGKILL'); $&")).closed;
  expect([await run(total), await run(database)]).toEqual(['55\n', '55\n']);
  // These runs apply a new event, and die before they have saved their checkpoints.
  expect(await killedAt(total, 'console.log')).toEqual([null, 'SIGKILL']);
  expect(await killedAt(database, "db.exec('COMMIT")).toEqual([null, 'SIGKILL']);
  expect([await run(total), await run(database)]).toEqual(['65\n', '65\n']);
  const doubled = database.replace('clear:', 'version: 2, $&').replace('value.amount', '2 * $&');
  expect(await run(doubled)).toBe('130\n');
  expect(await run(example('src/manual/guides/erase.md', 'Erase a key'))).toBe('');
  expect(await run(doubled)).toBe('40\n');
  expect(await run(example('src/manual/guides/find-a-key.md', 'Find a key in any topic'))).toBe(
    "[ '/cart', '/home' ]\n",
  );
});

test.concurrent('the program that drops a duplicate', async ({ expect }) => {
  expect(await run(example('src/manual/guides/deduplicate.md', 'Drop duplicate sends'))).toBe(
    'false true true\n',
  );
});

test.concurrent('the programs of the page on queues run in their order', async ({ expect }) => {
  await run(example('src/manual/guides/queues.md', 'Create a queue'));
  expect(await run(example('src/manual/guides/queues.md', 'Work on jobs'))).toBe(
    'Error: the mail server is busy\nmailed ann@example.com at attempt 2\n',
  );
  expect(await run(example('src/manual/guides/job-order.md', 'Keep the order of a key'))).toBe(
    'packed\nsent\ndelivered\n',
  );
  expect(await run(example('src/manual/guides/route-jobs.md', 'Route jobs'))).toBe('Ann\n');
  expect(await run(example('src/manual/guides/dead-letters.md', 'Retry dead letters'))).toBe(
    '{ waiting: 0, running: 0, retrying: 0, dead: 1 }\n{"to":"nobody"} no address\n1 redriven\n',
  );
});

test.concurrent('the programs that steer and limit jobs run', async ({ expect }) => {
  expect(await run(example('src/manual/guides/steer-jobs.md', 'Inspect and manage jobs'))).toBe(
    `Error: the endpoint is down
Error: the endpoint is gone
hooks/0/0 1 Error: the endpoint is down
hooks/0/1 1 Error: the endpoint is gone
sent at attempt 2
`,
  );
  expect(await run(example('src/manual/guides/limit-jobs.md', 'Limit and prioritise jobs'))).toBe(
    '4711 at attempt 1\nsale at attempt 1\n',
  );
  expect(await run(example('src/manual/guides/limit-jobs.md', 'Limit each customer'))).toBe(
    'small is served\n',
  );
});

test.concurrent('the program of the page on requests runs', async ({ expect }) => {
  expect(await run(example('src/manual/guides/requests.md', 'Send a request'))).toBe(
    '2\nJOB_FAILED\n',
  );
});

test.concurrent('the program of the page on delayed delivery runs', async ({ expect }) => {
  expect(await run(example('src/manual/guides/schedules.md', 'Schedule, replace, cancel'))).toBe(
    'your cart waits\n',
  );
});

test.concurrent('the program that repeats a record runs', async ({ expect }) => {
  expect(await run(example('src/manual/guides/schedules.md', 'Repeat a record'))).toBe(
    "pulse true\n[ 'nightly' ]\n",
  );
});

test.concurrent('the programs on transactions run, and the pipeline stops at Ctrl-C', async ({
  expect,
}) => {
  await using client = await connect({ brokers: [broker.address] });
  const resultOf = async (code: string, topic: string): Promise<string | null> => {
    const { child, errors, closed } = start(code);
    await until(`${topic} exists`, async () =>
      (await client.admin().listTopics()).some(({ name }) => name === topic),
    );
    await using consumer = client.consumer({ topics: [topic], from: 'earliest', value: 'string' });
    const { value: first } = await consumer[Symbol.asyncIterator]().next();
    child.kill('SIGINT');
    expect([await closed, errors.text]).toEqual([[0, null], '']);
    return first!.value;
  };
  await run(example('src/manual/guides/transactions.md', 'Write all or nothing'));
  expect(
    await resultOf(
      example('src/manual/guides/pipelines.md', 'Transform records exactly once'),
      'billed',
    ),
  ).toBe('{"total":5}');
});

test.concurrent('the programs of the guides on records run in their order', async ({ expect }) => {
  await run(example('src/manual/guides/connect.md', 'Connect to a cluster'));
  expect(await run(example('src/manual/guides/send.md', 'Send records'))).toMatch(/at offset 0\n$/);
  expect(await run(example('src/manual/guides/schemas.md', 'Validate records with a schema'))).toBe(
    'SERIALIZATION_FAILED\n',
  );
  const printed = await Promise.all([
    run(example('src/manual/guides/read.md', 'Read records')),
    run(example('src/manual/guides/groups.md', 'Share the work in a group'), 1),
    run(example('src/manual/guides/groups.md', 'Work on many records at a time'), 1),
    run(example('src/manual/guides/groups.md', 'Retry a record, or set it aside'), 1),
    run(example('src/manual/guides/replay.md', 'Replay a topic'), 2, 'retention'),
    run(example('src/manual/guides/projections.md', 'Keep a state'), undefined, 'retention'),
  ]);
  expect(printed).toEqual([
    expect.stringMatching(/^\d 0 \{ total: 12 \}\n$/),
    'mail for { total: 12 }\n',
    'shipped { total: 12 }\n',
    'gave up on { total: 12 } (Error: the order has no card)\n',
    '{ total: 12 }\nup to date\n',
    "Map(1) { 'o-17' => 1 }\n",
  ]);
  expect(await run(example('src/manual/guides/replay.md', 'Replay a range'))).toBe(
    '{ total: 12 }\n',
  );
  expect(await run(example('src/manual/guides/admin.md', 'Manage a cluster from code'))).toMatch(
    /^orders \d 0$/m,
  );
});

test.concurrent('the test of a three-day reminder passes', async ({ expect }) => {
  expect(await run(example('src/manual/guides/test.md', 'Skip time'))).toMatch(/pass 1\n/);
});

test.concurrent('the examples of tests pass, and leave nothing that keeps the process', async ({
  expect,
}) => {
  expect(
    await run(example('src/manual/guides/test-a-race.md', 'Test a race of two commands')),
  ).toMatch(/pass 1\n/);
  expect(await run(example('src/manual/guides/test.md', 'Test with a broker'))).toMatch(/pass 1\n/);
  expect(
    await run(example('src/manual/guides/test-failures.md', 'Test failures of nodes')),
  ).toMatch(/pass 1\n/);
  expect(await run(example('src/manual/guides/test-rights.md', 'Test your rights'))).toMatch(
    /pass 1\n/,
  );
});

test.concurrent('an entity is tested as given, when, then', async ({ expect }) => {
  const code = example(
    'src/manual/guides/from-kurrentdb-marten-and-emmett.md',
    'Test an entity: given, when, then',
  );
  expect(await run(code)).toMatch(/pass 2\n/);
});

test.concurrent('old events are read in the new shape', async ({ expect }) => {
  expect(
    await run(example('src/manual/guides/evolve-events.md', 'Change the shape of an event')),
  ).toBe('1250 EUR\n300 CHF\n');
});

test.concurrent('the saga is exact when it is killed before and after each step', async ({
  expect,
}) => {
  const saga = example('src/manual/guides/sagas.md', 'Run a saga');
  const kill = "process.kill(process.pid, 'SIGKILL');";
  for (const line of ["await transfer({ id: 't-2'", "if (event?.type === 'debited')"])
    await start(saga.replace(line, `${kill} $&`)).closed;
  for (const type of ['debited', 'refused']) {
    const killed = saga.replace('console.log', `if (event.type === '${type}') ${kill} $&`);
    expect(await start(killed).closed).toEqual([null, 'SIGKILL']);
  }
  const last = start(saga);
  await using client = await connect({ brokers: [broker.address] });
  await until('all steps are done', async () => {
    const { waiting, running, retrying } = await client.admin().describeQueue('transfers');
    return last.output.text.includes('refused') && waiting + running + retrying === 0;
  });
  last.child.kill('SIGINT');
  expect([await last.closed, last.errors.text]).toEqual([[0, null], '']);
  const store = client.eventStore('accounts', { value: 'json' });
  const typesOf = async (key) =>
    (await Array.fromAsync(store.read(key))).map(({ value }) => value.type).join(' ');
  expect(await Promise.all(['ann', 'bob', 'nobody'].map(typesOf))).toEqual([
    'opened debited debited refunded',
    'opened credited',
    'refused',
  ]);
  const [, , debit, refund] = await Array.fromAsync(store.read('ann'));
  const [refusal] = await Array.fromAsync(store.read('nobody'));
  const idsOf = (event) => ['correlation-id', 'causation-id'].map((id) => headerText(event, id));
  expect([debit, refusal, refund].map(idsOf)).toEqual([
    ['t-2', undefined],
    ['t-2', `accounts/${debit.partition}/${debit.offset}`],
    ['t-2', `accounts/${refusal.partition}/${refusal.offset}`],
  ]);
});

test.concurrent('a test broker takes the file of varve apply', async ({ expect }) => {
  writeFileSync(
    `${folder.path}/varve.yaml`,
    example('src/manual/guides/apply.md', 'Write the file'),
  );
  expect(await run(example('src/manual/guides/apply.md', 'Use the file in a test'))).toBe('key\n');
});
