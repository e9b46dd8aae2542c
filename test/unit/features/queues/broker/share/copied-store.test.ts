import { expect, test } from 'vitest';
import { ACCEPT, range, shareWorld } from './share-world.ts';

test.each(['earliest', 'latest'])('a share group from %s continues in a copy', async (start) => {
  const { world, member, send } = await shareWorld({ 'share.auto.offset.reset': start });
  const alter = async (set, unset: string[] = []) => {
    const [outcome] = await world.run(
      world.useCases.alterTopicConfigs([{ name: 'b', set, unset }], false),
    );
    expect(outcome?.error).toBeUndefined();
  };
  const append = (topic: string, value: string) => send([value], { topic, key: Buffer.from('k') });
  for (const name of 'ab')
    await world.createTopic(name, 1, { 'key.index': 'events', 'allowed.writes': 'all' });
  const old = await member('old', 'a');
  for (const name of 'ab') await append(name, '1');
  await alter({ 'copy.source': world.useCases.findTopic('a').topicId, 'copy.incomplete': 'true' });
  await alter({ 'copy.cutover': '1/1' }, ['copy.incomplete']);
  await append('b', '2');
  const next = await member('new', 'b');
  expect(await next.fetch()).toEqual([]);
  expect(await old.fetch()).toEqual(['0:1#1']);
  await old.acknowledge([range(0, 0, ACCEPT)]);
  expect(await next.fetch({ maxWaitMs: 3_000 })).toEqual(['1:2#1']);
});
