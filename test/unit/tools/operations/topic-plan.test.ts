import { expect, test } from 'vitest';
import { varve } from '../../cli/run-varve.ts';
import { consoleWorld } from '../console/console-world.ts';

/** The topic `t` has records and two replicas, and the ordered queue `q` reads it. */
async function world() {
  const made = await consoleWorld([1, 2]);
  const { cluster, context, send } = made;
  const admin = context.session.admin;
  await cluster.run(admin.createQueue('q', { topics: ['t'], order: 'key' }));
  await send(3);
  // Until then some leaders have not loaded their jobs, and do not count them.
  await made.pass(1_000);
  const connect = () => context.connect();
  const command = async (line, input = '') => {
    const args = [...line.split(' '), '--json', '--yes'].filter(
      (word) => word !== '--yes' || !line.includes('create'),
    );
    const { code, stderr } = await cluster.run(varve(args, { connect, input, env: made.env }));
    expect(code, stderr).toBe(0);
    return [...stderr.matchAll(/^(?:warning|note): (?:queue q: )?(.*)$/gm)].map(([, text]) => text);
  };
  const state = async (topic) => {
    await made.pass(2_000);
    const { partitions } = await cluster.run(admin.describeTopic(topic));
    const [{ entries }] = await cluster.run(admin.describeConfigs([topic]));
    return {
      replicas: partitions.map(({ replicaIds }) => replicaIds.length),
      settings: entries.filter(({ source }) => source === 'topic'),
      queues: await cluster.run(admin.listQueues()),
    };
  };
  return { ...made, command, state };
}

test.for([
  [
    'a new tiered topic',
    'topic create u --partitions 2 --config remote.storage.enable=true',
    ['createTopic', { topic: 'u', partitions: 2, settings: [['remote.storage.enable', 'true']] }],
    'topics: { u: { partitionCount: 2, configs: { remote.storage.enable: true } } }',
    /keeps records for 7 days/,
  ],
  [
    'a setting',
    'topic alter t --config retention.ms=7',
    ['setTopicSetting', { topic: 't', name: 'retention.ms', value: '7' }],
    'topics: { t: { configs: { retention.ms: 7 } } }',
    /7 milliseconds instead of 7 days/,
  ],
  [
    'more partitions',
    'topic alter t --partitions 5',
    ['addPartitions', { topic: 't', partitions: 5 }],
    'topics: { t: { partitionCount: 5 } }',
    /queue q could run their new jobs before/,
  ],
  [
    'fewer replicas',
    'topic alter t --replication-factor 1',
    ['setReplicationFactor', { topic: 't', replicationFactor: 1 }],
    'topics: { t: { replicationFactor: 1 } }',
    /1 copy instead of 2/,
  ],
  [
    'the settings of a queue',
    'queue alter q --order none --no-hold-retention',
    ['alterQueue', { queue: 'q', changes: { order: 'none', holdRetention: false } }],
    'queues: { q: { topics: t, holdRetention: false } }',
    /in any order.*retention will delete/,
  ],
])(
  'the command, the console and a file have one plan for %s',
  async ([, line, ofConsole, file, said]) => {
    const frontEnds = [
      ({ command }) => command(line),
      async ({ preview, make }) => {
        const { warnings = [] } = await preview(...ofConsole);
        const notes = (await make(...ofConsole)).split(' Note: ').slice(1);
        return [...warnings, ...notes].map((text) => text.replace(/^Warning: |\.$/g, ''));
      },
      ({ command }) => command('apply -', file),
    ];
    const results = [];
    for (const change of frontEnds) {
      const each = await world();
      results.push({ texts: await change(each), ...(await each.state(ofConsole[1].topic ?? 't')) });
    }
    expect(results[0].texts.join()).toMatch(said);
    expect(results).toEqual([results[0], results[0], results[0]]);
  },
);

test('one command adds partitions and a deduplication window', async () => {
  const { command, state } = await world();
  await command('topic alter t --partitions 6 --config deduplication.window.ms=1d');
  expect(await state('t')).toMatchObject({
    replicas: { length: 6 },
    settings: [{ name: 'deduplication.window.ms' }],
  });
});
