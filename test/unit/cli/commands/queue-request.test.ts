import { afterAll, expect, test } from 'vitest';
import { headerText } from '../../../../src/client/main.ts';
import { varveAtBroker } from '../at-broker.ts';

const { broker, run } = await varveAtBroker();
const client = await broker.connect();
afterAll(() => client.close());
await client.admin().createTopic({ name: 'words' });
for (const name of ['echo', 'idle']) await client.admin().createQueue(name, { topics: ['words'] });
void client.queue('echo', { key: 'string', value: 'string' }).run((job) => {
  if (job.value === 'bad') return job.reject('no such word');
  return job.value === 'none' ? undefined : [job.key, job.value, headerText(job, 'h')];
});

test.each([
  ['echo hi --key k --header h=1 --topic words', 0, '["k","hi","1"]\n', /^$/],
  ['echo none', 0, '', /^$/],
  ['echo bad', 1, '', /no such word/],
  ['echo hi --topic other', 2, '', /reads words, not other/],
  ['idle hi --timeout 200ms', 5, '', /within 200 ms/],
])('queue request %s ends with %i', async (args, code, stdout, error) => {
  expect(await run(['queue', 'request', ...args.split(' ')])).toMatchObject({
    code,
    stdout,
    stderr: expect.stringMatching(error),
  });
});
