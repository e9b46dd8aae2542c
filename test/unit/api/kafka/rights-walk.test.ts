import { expect, test } from 'vitest';
import { servedApis } from '../../../../src/api/kafka/api-table.ts';
import { apiNamed, requestFrame } from '../../../support/kafka-requests.ts';
import {
  codesIn,
  furnish,
  type Names,
  namesOf,
  ROWS,
  type Row,
  requestOf,
  titleOf,
  versionsIn,
  type Walker,
  walkersOf,
} from '../../../support/kafka-rights.ts';
import { securedWorld } from './secured-world.ts';

const ABSENT = namesOf('absent', new Uint8Array(16).fill(7));
const rows = ROWS.map((row) => [titleOf(row), row] as const);

async function furnished() {
  const secured = await securedWorld({ 'auto.create.topics.enable': 'true' });
  const { world } = secured;
  const admin = await secured.user('admin', { admin: true });
  const names = await furnish(admin.call, () => world.pass(100));
  await world.pass(1_000);
  const state = async () => ({
    position: world.broker.image.position,
    logs: (await world.run(world.useCases.describeLogDirs()))[0].partitions,
    groups: [
      await world.run(world.useCases.describeClassicGroup(names.group)),
      await world.run(world.useCases.describeModernGroup(names.modern)),
      await world.run(world.useCases.describeShareGroup(names.share)),
    ],
    transaction: await world.run(world.useCases.describeTransaction(names.transactionalId)),
    unexpected: admin.unexpected,
  });
  return { ...secured, names, state };
}

const bytesOf = (row: Row, version: number, names: Names): Buffer =>
  requestFrame(apiNamed(row.api), version, 1, requestOf(row.api, row.given(names)));

/** The secrets that an answer has, and its request had not. */
function leaks(request: Buffer, response: Buffer, { topicId }: Names): string[] {
  const words = response
    .toString('latin1')
    .match(/secret-(topic|group|modern|share|user|id)|secret/g);
  const told = (words ?? []).filter((word) => word === 'secret' || !request.includes(word));
  return response.includes(topicId) && !request.includes(topicId) ? [...told, 'the id'] : told;
}

test('every served API has a row', () => {
  expect(new Set(ROWS.map(({ api }) => api))).toEqual(new Set(servedApis.map(({ name }) => name)));
});

test.each(rows)('%s before a login tells and changes nothing', async (_, row) => {
  const { connect, names, state } = await furnished();
  const before = await state();
  for (const version of versionsIn(row)) {
    const kafka = connect();
    await kafka.call(row.api, version, row.given(names));
    if (['ApiVersions', 'SaslHandshake', 'SaslAuthenticate'].includes(row.api)) {
      expect(Buffer.concat(kafka.wire.frames).includes('secret')).toBe(false);
      continue;
    }
    expect(kafka.wire).toMatchObject({ frames: [], end: 'cut' });
    expect(kafka.refused).toEqual([`no login: this listener needs a SASL login before ${row.api}`]);
  }
  expect(await state()).toEqual(before);
});

const walks = rows.flatMap(([title, row]) =>
  walkersOf(row).map(([walker, code]) => [title, walker, code, row] as const),
);

test.each(walks)(
  '%s answers %s with %i, and changes nothing',
  async (_, walker: Walker, code, row) => {
    const { connectAs, names, state } = await furnished();
    const before = await state();
    for (const version of versionsIn(row)) {
      const ask = async (about: Names) => {
        const kafka = await connectAs(walker);
        const response = await kafka.call(row.api, version, row.given(about));
        expect(kafka.wire.end).toBe(row.api === 'SaslAuthenticate' ? 'cut' : 'open');
        return { response, bytes: kafka.wire.frames.at(-1)! };
      };
      const { response, bytes } = await ask(names);
      // Before version 3 the answer has no field for the error, and lists nothing.
      const isMute = row.api === 'DescribeLogDirs' && version < 3;
      expect(codesIn(response), `version ${version}`).toEqual(code === 0 || isMute ? [] : [code]);
      if (walker === 'viewer') continue;
      const request = bytesOf(row, version, names);
      // The topic `__redrive.NAME` is a part of its queue.
      const known = walker === 'member' ? names.share : '';
      expect(leaks(request, bytes, names).filter((leak) => leak !== known)).toEqual([]);
      // As in Kafka, an unknown id has an error of its own. Nobody can guess an id.
      if (request.includes(names.topicId) && code === 29) continue;
      const other = await ask(walker === 'member' ? { ...names, topic: ABSENT.topic } : ABSENT);
      expect(other.bytes.toString('latin1').replaceAll('absent', 'secret')).toBe(
        bytes.toString('latin1'),
      );
    }
    expect(await state()).toEqual(before);
  },
);

test('the search for secrets finds them in the answers to a user who may see them', async () => {
  const { connectAs, names } = await furnished();
  const found = new Set<string>();
  for (const row of ROWS.filter(({ api }) => /^(Describe|List|Metadata)/.test(api))) {
    const kafka = await connectAs('viewer');
    const version = versionsIn(row).at(-1)!;
    await kafka.call(row.api, version, row.given(names));
    for (const leak of leaks(bytesOf(row, version, names), kafka.wire.frames.at(-1)!, names))
      found.add(leak);
  }
  const { topic, group, modern, share, user, transactionalId } = names;
  expect(found).toEqual(new Set([topic, group, modern, share, user, transactionalId, 'the id']));
});
