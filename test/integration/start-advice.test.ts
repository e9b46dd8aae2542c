import { cpSync, globSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { valuesOf } from '../support/every-feature.ts';
import { expectRefusal } from '../support/expect-refusal.ts';
import { run } from '../support/processes.ts';

// Node 3 of a cluster refuses to start, and an operator does what its message says.

const cluster = await ClusterProcesses.started(
  [1, 2, 3],
  ...LONG_SESSIONS,
  '--set',
  'log.marks.interval.ms=20',
);
const client = await cluster.connect(1, 2);
afterAll(async () => {
  await client.close();
  await cluster[Symbol.asyncDispose]();
});
const admin = client.admin();
const { topicId } = await admin.createTopic({ name: 't', partitionCount: 3 });
const producer = client.producer({ value: 'string' });
const sent = [];

const folder = cluster.dataDir(3);
const snapshot = `${folder}-snapshot`;
const pathsOf = (patterns) => patterns.flatMap((pattern) => globSync(`${folder}/${pattern}`));
const erase = (path) => rmSync(path, { recursive: true, force: true });
const remove = (...patterns) => pathsOf(patterns).forEach(erase);
const overwrite = (...patterns) => {
  for (const path of pathsOf(patterns)) writeFileSync(path, Buffer.alloc(8192, 'x'));
};
const putBack = (name) => {
  erase(`${folder}/${name}`);
  cpSync(`${snapshot}/${name}`, `${folder}/${name}`, { recursive: true });
};

async function send() {
  for (let n = 0; n < 30; n++) {
    await producer.send({ topic: 't', partition: n % 3, value: `${sent.length}` });
    sent.push(`${sent.length}`);
  }
}

/** Node 3 leads a partition then, so its own log is read. */
async function expectNoLoss() {
  await until('all is well', async () => (await admin.checkHealth()).problems.length === 0);
  await until('node 3 leads and votes', async () => {
    await admin.electLeaders();
    const { partitions } = await admin.describeTopic('t');
    const voters = (await admin.describeQuorum()).members.filter(({ role }) => role === 'voter');
    return voters.length === 3 && partitions.some(({ leaderId }) => leaderId === 3);
  });
  expect((await valuesOf(client, 't')).sort()).toEqual(sent.toSorted());
}

/** Returns what the node logs. */
async function refusalAfter(damage, problem) {
  const node = cluster.node(3);
  await send();
  await node.kill();
  await damage();
  await expectRefusal(node, problem);
  node.variables = {};
  return node.log;
}

/** Takes a snapshot, and lets the node serve once more. */
async function outliveSnapshot() {
  erase(snapshot);
  cpSync(folder, snapshot, { recursive: true });
  await cluster.bringBack(3, client);
  await send();
  await cluster.node(3).kill();
}

/** The next controller does not remember how far node 3 had come. */
async function changeController() {
  let before = -1;
  await until('another node is the controller', async () => {
    const { leaderId } = await admin.describeQuorum();
    if (leaderId !== 1 && leaderId !== 2) return false;
    if (before > 0 && leaderId !== before) return true;
    before = leaderId;
    await cluster.try(1, 'quorum', 'transfer', `${3 - leaderId}`);
    return false;
  });
}

/** The next process of node 3 gets EIO when it reads its checkpoints. */
function failReads() {
  const preload = `import fs from 'node:fs';
    const { readFile } = fs;
    fs.readFile = (path, ...rest) => /durable-marks$/.test(path)
      ? rest.at(-1)(Object.assign(new Error('i/o error'), { code: 'EIO' }))
      : readFile(path, ...rest);`;
  cluster.node(3).variables = {
    NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(preload)}`,
  };
}

const DAMAGES = {
  'an unreadable disk': [failReads, /EIO.*needs another disk/],
  'damaged votes': [() => overwrite('hard-state'), /no slot of hard-state/],
  'missing votes': [() => remove('hard-state'), /hard-state is missing/],
  'damaged metadata': [() => overwrite('metadata/MANIFEST-*'), /metadata in .* is damaged/],
  'logs without metadata': [() => remove('metadata', 'hard-state'), /metadata is gone/],
  'only an identity': [() => remove('!(identity.json)'), /metadata is gone/],
  'a damaged identity': [() => overwrite('identity.json'), /identity.json is damaged/],
  'a missing identity': [() => remove('identity.json'), /identity.json is missing/],
  'damaged checkpoints': [() => overwrite('durable-marks'), /durable-marks is damaged/],
  'a missing journal': [() => remove('commit-journal.*'), /commit-journal.\d+ is missing/],
  'a log of an unknown topic': [
    () => remove('durable-marks', 't-0/partition.metadata'),
    /does not say of which topic/,
  ],
  'an empty folder': [() => remove('*'), /the data directory that it had/],
  'a snapshot': [
    async () => {
      await outliveSnapshot();
      await changeController();
      putBack('');
    },
    /is an older copy: its node/,
  ],
};

test.for(Object.keys(DAMAGES))(
  'a node with %s is replaced, and no record is lost',
  async (name) => {
    expect(await refusalAfter(...DAMAGES[name])).toMatch(/varve broker replace (3|NODE-ID)/);
    // It is refused for the moment in which the controller still hears the node.
    await until(
      'it is accepted',
      async () => (await cluster.try(1, 'broker', 'replace', '3')).code === 0,
    );
    renameSync(folder, `${folder} with ${name}`);
    await cluster.start(3);
    await expectNoLoss();
  },
);

const REPAIRS = {
  'damaged checkpoints': [/remove durable-marks/, () => remove('durable-marks')],
  'a missing journal': [
    /write (\S+) into a file cut-tails/,
    (name) => writeFileSync(`${folder}/cut-tails`, name),
  ],
  'a log of an unknown topic': [/move that folder away/, () => remove('t-0')],
  'a snapshot': [/delete (\S+older-copy)/, erase],
};

test.for(Object.keys(REPAIRS))(
  'the last resort for %s loses no record that others have, also in an outage',
  async (name) => {
    const [advice, repair] = REPAIRS[name];
    const log = await refusalAfter(...DAMAGES[name]);
    await Promise.all([1, 2].map((id) => cluster.node(id).kill()));
    repair(advice.exec(log)[1]);
    await cluster.start(3, 1, 2);
    await expectNoLoss();
  },
);

test('a second folder of a partition is moved away', async () => {
  const copy = () => cpSync(`${folder}/t-0`, `${folder}/t~${topicId}-0`, { recursive: true });
  await refusalAfter(copy, /move away the one that is a copy/);
  remove('t~*');
  await cluster.start(3);
  await expectNoLoss();
});

test('the only node with newer logs than the metadata is recovered, and not replaced', async () => {
  const killAll = () => Promise.all([1, 2, 3].map((id) => cluster.node(id).kill()));
  const others = [1, 2].map((id) => cluster.dataDir(id));
  for (const id of [1, 2, 3]) cluster.signal(id, 'SIGSTOP');
  erase(snapshot);
  for (const path of [...others, folder]) cpSync(path, `${path}-snapshot`, { recursive: true });
  for (const id of [1, 2, 3]) cluster.signal(id, 'SIGCONT');
  // More leader epochs than the restart from the snapshots will use.
  for (let round = 0; round < 12; round++) {
    const replicaIds = round % 2 === 0 ? [1, 2, 3] : [3, 2, 1];
    await admin.reassignPartitions({ partitions: [{ topic: 't', partition: 0, replicaIds }] });
    await admin.electLeaders();
  }
  const log = await refusalAfter(async () => {
    await killAll();
    for (const path of others) {
      erase(path);
      renameSync(`${path}-snapshot`, path);
    }
    ['metadata', 'hard-state'].forEach(putBack);
    await cluster.start(1, 2);
  }, /the metadata is older than the log/);
  expect(log).toMatch(/Do not replace this node.*varve quorum recover.*elect --unclean/);
  // After a clean stop the restored nodes would lead without comparing their logs.
  await Promise.all([1, 2].map((id) => cluster.node(id).stop()));
  const { stdout } = await run(['quorum', 'recover', folder, '--successor', '--yes']);
  const [flag] = /--cluster-id=[\w-]+/.exec(stdout);
  await cluster.start(3);
  expect(await cluster.ask(3, 'partition', 'elect', '--unclean', '--yes')).toContain(
    't-0 is led by 3',
  );
  await Promise.all(others.map((path) => run(['quorum', 'rejoin', path, flag, '--yes'])));
  await cluster.start(1, 2);
  for (const id of [1, 2]) await admin.addVoter(id);
  await expectNoLoss();
});
