import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../../src/client/main.ts';

// One member: `member.ts JOURNAL BROKER…`. It runs until it is killed. All members append to one
// journal, which so has the order of their steps.

const [journal, ...brokers] = process.argv.slice(2);
process.once('disconnect', () => process.exit(1));
const client = await connect({ brokers });
const member = client.consumer({
  group: 'airports',
  topics: ['flights'],
  value: 'string',
  sessionTimeoutMs: 6_000,
  onAssigned: () => void process.send!('assigned'),
});
await member.run(async ({ value }) => {
  appendFileSync(journal!, `begin ${value} ${process.pid}\n`);
  await sleep(20);
  appendFileSync(journal!, `end ${value} ${process.pid}\n`);
});
