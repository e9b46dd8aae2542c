import { match, strictEqual } from 'node:assert/strict';
import { until } from '../../../support/cluster-processes.ts';
import { MAX_WAIT_MS, runImport, startImport } from './import-command.ts';
import { sameRecords } from './move.ts';

/** Named after what their imports do during the election. */
const TOPICS = ['running', 'frozen', 'restarted'];

/** Broker 1 takes records alone and dies. Broker 2 then leads, and gives their offsets to others. */
export async function loseRecordsInKafka(world): Promise<void> {
  const { kafka, onKafka, onVarve } = world;
  const argsOf = (topic: string) => [topic, ...world.from, ...world.to];
  const sendToAll = async (batches: number) => {
    for (const topic of TOPICS) await onKafka('send', { topic, batches });
  };
  const configs = { 'unclean.leader.election.enable': true, 'min.insync.replicas': 1 };
  for (const topic of TOPICS) await onKafka('create', { topic, replicas: [[1, 2]], configs });
  await sendToAll(5);
  await kafka.kill(2);
  await sendToAll(5);
  using running = startImport(argsOf('running'));
  using frozen = startImport(argsOf('frozen'));
  using restarted = startImport(argsOf('restarted'));
  for (const each of [running, frozen, restarted]) await each.says('has caught up');
  frozen.child.kill('SIGSTOP');
  restarted.child.kill('SIGKILL');
  await kafka.kill(1);
  await kafka.start(2);
  for (const topic of TOPICS) {
    const isElected = async () => (await onKafka('leader', { topic })) === 2;
    await until(`broker 2 leads ${topic}`, isElected, MAX_WAIT_MS);
  }
  await fails(running, /running-0 ends at offset 5 in Kafka, and its copy at 10/);

  // Now the logs are longer than their copies again, so their ends reveal nothing.
  await sendToAll(8);
  await kafka.start(1);
  frozen.child.kill('SIGCONT');
  await fails(frozen, /Kafka has other records in frozen-0 from offset 5 on/);
  const finish = [...argsOf('restarted'), '--finish', '--yes'];
  using finishing = startImport(finish);
  await fails(finishing, /the verification of restarted-0 fails at offset 5: the records differ/);

  await runImport(['restarted', '--abandon', ...world.to]);
  await runImport(finish);
  const read = { topic: 'restarted' };
  sameRecords(await onVarve('read', read), await onKafka('read', read), 'restarted');
}

async function fails(command, reason: RegExp): Promise<void> {
  const { code, stderr } = await command.end();
  match(stderr, reason);
  strictEqual(code, 1);
}
