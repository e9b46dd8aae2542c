import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { fileCheckpoints, levelCheckpoints } from '../../src/client/main.ts';
import { readContent } from './directory-content.ts';
import { FrozenData } from './frozen-data.ts';

const RATIO = 'min.cleanable.dirty.ratio';

test('a released cluster that a setting has ended starts again with all that it had', async () => {
  using fixture = new FrozenData('data-directory-ended');
  await using cluster = await fixture.nodes('cluster');
  const folder = fixture.path;
  const content = JSON.parse(readFileSync(`${folder}/fixture.json`, 'utf8')).cluster;
  expect(content.groupOffsets).toHaveLength(6);
  content.topics.find(({ name }) => name === 'keys').configs[RATIO] = '1e-7';
  await cluster.start(1, 2, 3);
  await using client = await cluster.connect();
  expect(await readContent(client)).toEqual(content);

  await using producer = client.producer({ key: 'string', value: 'string' });
  await producer.send({ topic: 'keys', key: 'd', value: 'd' });
  for (const store of [
    fileCheckpoints(`${folder}/projection.json`),
    levelCheckpoints(`${folder}/projection-level`),
  ]) {
    const projection = client.projection('keys', {
      value: 'string',
      store,
      initial: [],
      apply: (state, { value }) => [...state, value],
    });
    await projection.caughtUp;
    expect(projection.state.toSorted()).toEqual(['d', 'released a', 'released b', 'released c']);
    await projection.close();
  }
});
