import { expect, test } from 'vitest';
import { clientWorld } from '../../support/client-world.ts';

test('with `initial: undefined`, an `apply` that returns nothing for a state fails', async () => {
  const { client, run, failure } = await clientWorld();
  await run(client.admin().createEventStore('s'));
  const store = client.eventStore('s', { value: 'string' });
  await run(store.append('k', ['placed', 'paid'], { expected: 'none' }));
  const apply = (order, event) => {
    if (event === 'placed') return { isPaid: false };
    order.isPaid = true;
  };
  const project = (initial) =>
    client.projection('s', { value: 'string', initial, apply: (s, r) => apply(s, r.value) });

  const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringMatching('`initial: null`') };
  expect(await failure(store.entity({ initial: undefined, apply }).load('k'))).toMatchObject(
    refusal,
  );
  expect(await failure(project(undefined).done)).toMatchObject(refusal);

  const paid = { isPaid: true };
  expect((await run(store.entity({ initial: null, apply }).load('k'))).state).toEqual(paid);
  const projection = project(null);
  await run(projection.caughtUp);
  expect(projection.state).toEqual(paid);
});
