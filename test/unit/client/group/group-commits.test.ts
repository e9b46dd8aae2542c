import { expect, test } from 'vitest';
import { GroupCommits } from '../../../../src/client/group/group-commits.ts';

function committing() {
  const held = { topic: 't', partition: 0, isStarted: true, end: 1 };
  held.progress = () => ({ end: held.end, pending: [] });
  const sent = [];
  let response;
  const commits = new GroupCommits(
    () => [held],
    ([{ offset }]) => {
      sent.push(offset);
      response = Promise.withResolvers();
      return response.promise;
    },
  );
  const settle = async (error) => {
    await new Promise(setImmediate);
    if (error === undefined) response.resolve();
    else response.reject(error);
  };
  return { held, sent, commits, settle };
}

test('commits that are asked for while one is under way go together after it', async () => {
  const { held, sent, commits, settle } = committing();
  const all = [commits.store()];
  await new Promise(setImmediate);
  for (held.end of [2, 3]) all.push(commits.store());
  await settle();
  await settle();
  await Promise.all([...all, commits.store()]);
  expect(sent).toEqual([1, 3]);
});

test('after a failure the old offset is sent again, as the new one may be stored', async () => {
  const { held, sent, commits, settle } = committing();
  await Promise.all([commits.store(), settle()]);
  held.end = 2;
  await Promise.allSettled([commits.store(), settle(new Error('no answer'))]);
  held.end = 1;
  await Promise.all([commits.store(), settle()]);
  expect(sent).toEqual([1, 2, 1]);
});
