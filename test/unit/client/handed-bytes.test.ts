import { expect, test } from 'vitest';
import { clientWorld, NO_RETENTION } from '../../support/client-world.ts';

const textsOf = ({ key, value, headers }) => [key, value, headers[0].value].map(String);
const TEXTS = ['k', 'v', 'h'];
const record = { topic: 't', key: 'k', value: 'v', headers: { name: 'h' } };

test('`toString` of all bytes that readers get gives their text', async () => {
  const { client, run, pass } = await clientWorld(NO_RETENTION);
  const admin = client.admin();
  await run(admin.createTopic({ name: 't', configs: { 'key.index': 'lookup' } }));
  await run(admin.createQueue('q', { topics: ['t'] }));
  const producer = client.producer();
  await run(producer.send(record));
  const first = async (records) => {
    for await (const each of records) return textsOf(each);
  };
  expect(await run(first(client.consumer({ topics: ['t'], until: 'end' })))).toEqual(TEXTS);
  expect(await run(first(client.consumer({ group: 'g', topics: ['t'] })))).toEqual(TEXTS);
  expect(textsOf((await run(admin.listJobs('q'))).jobs[0])).toEqual(TEXTS);

  const work = async () => {
    for await (const job of client.queue('q')) {
      await job.reject('no');
      return textsOf(job);
    }
  };
  expect(await run(work())).toEqual(TEXTS);
  await pass(1_000);
  expect(textsOf((await run(admin.listDeadLetters('q'))).letters[0])).toEqual(TEXTS);

  await run(admin.createEventStore('s'));
  const store = client.eventStore('s', { key: 'bytes' });
  await run(store.append('k', ['v'], { expected: 'none', headers: record.headers }));
  expect(await run(first(store.read('k')))).toEqual(TEXTS);

  await run(admin.createTable('table'));
  const value = { serialize: (text) => Buffer.from(text), deserialize: String };
  await run(client.table('table').put('k', 'v'));
  expect(`${(await run(client.table('table').get('k'))).value}`).toBe('v');
  expect((await run(client.table('table', { value }).get('k'))).value).toBe('v');
});
