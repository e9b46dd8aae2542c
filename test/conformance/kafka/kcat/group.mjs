// kcat as a member of a group: a process that reads until it is told to stop.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { assigned, job, read, serve, unsupported } from '../harness/group.mjs';

const COMMIT_MS = 100;
const nothing = () => unsupported('kcat administers nothing');
let child;
let partitions = [];
/**
 * A process is one transaction, in one partition. It commits at the end of its input, and aborts at
 * a signal.
 */
let producer;
let said = '';

async function says(pattern) {
  while (!pattern.test(said)) {
    if (producer.stderr.closed) throw new Error(said);
    await sleep(10);
  }
  said = '';
}

await serve({
  join({ instanceId, isCooperative, isModern }) {
    if (isModern) unsupported('librdkafka 2.0 has only the classic protocol');
    const settings = {
      'session.timeout.ms': job.sessionTimeoutMs,
      'heartbeat.interval.ms': 500,
      'auto.offset.reset': 'earliest',
      'auto.commit.interval.ms': COMMIT_MS,
      'fetch.wait.max.ms': 100,
      'reconnect.backoff.max.ms': 500,
      'partition.assignment.strategy': isCooperative ? 'cooperative-sticky' : 'range',
      ...(instanceId ? { 'group.instance.id': instanceId } : {}),
    };
    const more = Object.entries(settings).flatMap(([name, value]) => ['-X', `${name}=${value}`]);
    const what = ['-b', job.server, '-u', '-f', '%p %o %s\\n', ...more, '-G', job.groupId];
    child = spawn(process.env.KCAT, [...what, job.topic], { stdio: ['ignore', 'pipe', 'pipe'] });
    createInterface({ input: child.stdout }).on('line', (line) => {
      const [, partition, offset, value] = /^(\d+) (\d+) (.*)$/.exec(line);
      read(Number(partition), offset, value);
    });
    createInterface({ input: child.stderr }).on('line', (line) => {
      console.error(line);
      // Such as `% Group g rebalanced (memberid m): assigned: t [0], t [1]`.
      const told = /^% Group .* rebalanced.*: (incremental )?(assign|revo)/.exec(line);
      if (told === null) return;
      const [, isIncremental, change] = told;
      const listed = [...line.matchAll(/ \[(\d+)\]/g)].map((each) => Number(each[1]));
      const others = isIncremental ? partitions.filter((each) => !listed.includes(each)) : [];
      partitions = change === 'assign' ? [...others, ...listed] : others;
      assigned(partitions);
    });
  },
  async commit({ metadata }) {
    if (metadata) unsupported('kcat commits no metadata');
    // It commits by itself.
    await sleep(10 * COMMIT_MS);
  },
  begin() {
    const what = ['-P', '-d', 'msg', '-b', job.server, '-t', job.topic, '-p', '0'];
    said = '';
    producer = spawn(process.env.KCAT, [...what, '-X', `transactional.id=${job.groupId}`]);
    producer.stderr.on('data', (chunk) => {
      said += chunk;
    });
  },
  async send({ value }) {
    producer.stdin.write(`${value}${'\n'.repeat(4096)}`);
    // It reads its input in blocks, and skips empty lines. Only librdkafka's debug log tells of the
    // answer.
    await says(/MessageSet with .* delivered/);
  },
  sendOffsets: () => unsupported('kcat does not consume and produce at once'),
  async end({ commits }) {
    if (!commits) producer.kill('SIGTERM');
    producer.stdin.end();
    await says(commits ? /Transaction successfully committed/ : /Aborting transaction/);
    if (producer.exitCode === null) await once(producer, 'exit');
  },
  async leave() {
    child.kill('SIGTERM');
    await once(child, 'close');
  },
  committed: nothing,
  list: nothing,
  describe: nothing,
  reset: nothing,
  delete: nothing,
});
