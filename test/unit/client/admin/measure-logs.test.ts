import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { measureLogs } from '../../../../src/client/admin/measure-logs.ts';
import { varveErrorOf } from '../../../../src/client/errors.ts';

test('logs are asked for in pages, and a leader that fails is asked no further', async () => {
  const partitions = Array.from({ length: 2_400 }, (_, at) => ({
    topic: 't',
    partition: at,
    leaderId: at % 2,
  }));
  const asked: string[] = [];
  const describeReplicas = async (some) => {
    asked.push(`${some.length} of ${some[0].partition % 2}`);
    if (some[0].partition % 2 === 1) throw varveErrorOf(Errors.REQUEST_TIMED_OUT);
    return some;
  };
  const logs = await measureLogs({ describeReplicas }, partitions);
  expect(asked).toEqual(['500 of 0', '500 of 1', '500 of 0', '200 of 0']);
  expect(logs.size).toBe(1_200);
});
