import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { NodeClock } from '../../src/base/env/node-clock.ts';
import { NodeRandom } from '../../src/base/env/node-random.ts';
import { NodeTimers } from '../../src/base/env/node-timers.ts';
import { backupMethods } from '../../src/base/rpc/api/services.ts';
import { connect } from '../../src/client/main.ts';
import { Cluster } from '../../src/features/backup/cluster.ts';
import { takeCut } from '../../src/features/backup/cut.ts';

// The part of `varve backup create` that takes the cut, as a child process of `cuts.ts`.

const [address, kind, round] = process.argv.slice(2);
const LINK_MS = 250;

const client = await connect({ brokers: [address!] });
const env = {
  clock: new NodeClock(),
  random: new NodeRandom(),
  timers: new NodeTimers({ keepProcess: true }),
};
const cluster = new Cluster(client, env, undefined, console.error);
// With open connections, a kill falls into the cut and not before it.
for (const id of (await cluster.snapshot()).image.brokers.keys())
  await cluster.call(id, backupMethods.findEnds, { partitions: [], cutId: '' });

const call = cluster.call.bind(cluster);
cluster.call = async (...args) => {
  if (kind === 'killed')
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), 2 + (Number(round) % 10));
  if (kind === 'slow') await sleep(LINK_MS);
  const response = await call(...args);
  if (kind === 'slow') await sleep(LINK_MS);
  return response;
};

process.send!('ready');
await once(process, 'message');
if (kind !== 'none') {
  const { whyLoose } = await cluster.retry(() => takeCut(cluster, () => 0));
  if (whyLoose !== undefined) throw new Error(whyLoose);
}
process.exit(0);
