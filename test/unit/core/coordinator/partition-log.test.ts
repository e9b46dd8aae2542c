import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { PartitionLog, visitRecords } from '../../../../src/core/coordinator/partition-log.ts';

const record = (key, value) => ({ key: Buffer.from(key), value: value && Buffer.from(value) });

function logOf(outcome) {
  const appended = [];
  const partition = {
    log: { logEndOffset: 4 },
    append: (records) => {
      appended.push(records);
      return outcome;
    },
  };
  return { appended, log: new PartitionLog(partition, { wallMs: () => 77 }) };
}

test('an entry is a batch, and its position an offset', () => {
  const { appended, log } = logOf({ ok: true, lastOffset: 5 });
  expect(log.nextPosition).toBe(4);
  expect(log.append([record('a', 'x'), record('b', null)])).toBe(6);
  const found = [];
  visitRecords(appended[0], ({ key, value }, offset) =>
    found.push([offset, Buffer.from(key).toString(), value && Buffer.from(value).toString()]),
  );
  expect(found).toEqual([
    [0, 'a', 'x'],
    [1, 'b', null],
  ]);
});

test('what the partition refuses is thrown with its reason', () => {
  const { log } = logOf({ ok: false, error: Errors.DISK_FULL, detail: 'no room' });
  expect(() => log.append([record('a', 'x')])).toThrow(new ApiError(Errors.DISK_FULL, 'no room'));
});
