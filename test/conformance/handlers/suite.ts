import { ok, strictEqual } from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { ClusterProcesses, until, within } from '../../support/cluster-processes.ts';
import { root } from '../../support/examples.ts';
import type { Suite } from '../check.ts';

/** The airport of each flight. The busiest has over 5 % of them. */
function readOrigins(): string[] {
  const file = `${root}node_modules/vega-datasets/data/flights-10k.json`;
  return JSON.parse(readFileSync(file, 'utf8')).map(({ origin }: { origin: string }) => origin);
}

/**
 * An airport has one running flight at most, and none is passed over. A member that takes over from
 * a killed one may go back.
 */
function checkJournal(journal: string, origins: readonly string[]) {
  const previous = new Map<number, number>();
  for (const own of Map.groupBy(origins.keys(), (flight) => origins[flight]).values())
    for (const [at, flight] of own.entries()) previous.set(flight, own[at - 1] ?? -1);
  const last = new Map<string, { step: string; flight: number; member: string }>();
  const handled = new Set<number>();
  const killed = new Set<string>();
  let [repeats, interrupted] = [0, 0];
  for (const line of readFileSync(journal, 'utf8').split('\n').slice(0, -1)) {
    const [step = '', number, member = ''] = line.split(' ');
    const flight = Number(number);
    if (step === 'killed') {
      killed.add(member);
      continue;
    }
    const before = last.get(origins[flight]!) ?? { step: 'end', flight: -1, member };
    last.set(origins[flight]!, { step, flight, member });
    if (step === 'end') {
      handled.add(flight);
      continue;
    }
    const due = previous.get(flight)!;
    const isInOrder = killed.has(before.member)
      ? due < 0 || handled.has(due)
      : before.step === 'end' && before.flight === due;
    ok(isInOrder, `"${line}" follows ${JSON.stringify(before)}, and not the end of ${due}`);
    if (handled.has(flight)) repeats++;
    if (before.step === 'begin') interrupted++;
  }
  return { handled: handled.size, repeats, interrupted };
}

/** The member of the journal's last line has work. */
async function killBusy(members: readonly ChildProcess[], journal: string): Promise<void> {
  const pid = Number(readFileSync(journal, 'utf8').split('\n').at(-2)!.split(' ')[2]);
  const member = members.find((each) => each.pid === pid)!;
  member.kill('SIGKILL');
  await once(member, 'exit');
  appendFileSync(journal, `killed - ${pid}\n`);
}

export const handlerSuite: Suite<ClusterProcesses> = {
  name: 'handlers',
  prepare: () => ClusterProcesses.started(),
  checks: {
    'a group handles 10,000 flights in the order of each airport, though its coordinator and a member are killed':
      async (cluster) => {
        const origins = readOrigins();
        const journal = `${cluster.folder.path}/journal`;
        writeFileSync(journal, '');
        await using stack = new AsyncDisposableStack();
        const client = stack.use(await cluster.connect());
        const admin = client.admin();
        await admin.createTopic({ name: 'flights', partitionCount: 12, replicationFactor: 3 });
        const brokers = [...cluster.nodes.values()].map(({ address }) => address);
        const members = brokers.map(() =>
          fork(new URL('./member.ts', import.meta.url), [journal, ...brokers]),
        );
        for (const member of members) stack.defer(() => void member.kill('SIGKILL'));
        await within(
          Promise.all(members.map((each) => once(each, 'message'))),
          'all members have partitions',
        );
        const { coordinatorId } = (await admin.listGroups()).groups[0]!;
        await client
          .producer()
          .sendBatch(origins.map((key, flight) => ({ topic: 'flights', key, value: `${flight}` })));

        const handled = (count: number) =>
          until(`${count} flights are handled`, () => {
            for (const { exitCode } of members) strictEqual(exitCode, null, 'a member has failed');
            return new Set(readFileSync(journal, 'utf8').match(/^end \d+ /gm)).size >= count;
          });
        await handled(1_000);
        await cluster.node(coordinatorId).kill();
        await handled(5_000);
        await killBusy(members, journal);
        await handled(origins.length);
        await until('all offsets are committed', async () =>
          (await admin.describeGroup('airports')).partitions.every(({ lag }) => lag === 0),
        );

        const figures = checkJournal(journal, origins);
        console.log('handlers:', JSON.stringify(figures));
        strictEqual(figures.handled, origins.length);
        ok(figures.interrupted > 0, 'the kill has met no handler');
      },
  },
};
