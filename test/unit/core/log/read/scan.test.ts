import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { scan, scanLog } from '../../../../../src/core/log/read/scan.ts';

/** A log of 30 offsets, of which each read returns ten. */
function smallLog() {
  const events = [];
  const log = {
    logStartOffset: 0,
    logEndOffset: 30,
    async read(from) {
      if (from < log.logStartOffset)
        return { ok: false, error: Errors.OFFSET_OUT_OF_RANGE, detail: 'deleted' };
      const nextOffset = Math.min(from + 10, 30);
      const release = () => events.push('release');
      return { ok: true, batches: [], bytes: nextOffset - from, nextOffset, release };
    },
  };
  return { log, events, range: { from: 0, to: 30, pause: async () => void events.push('pause') } };
}

test('a scan releases each buffer after its use, also when the caller leaves early', async () => {
  const { log, events, range } = smallLog();
  for await (const { from } of scan(log.read, range)) {
    events.push(from);
    if (from === 10) break;
  }
  expect(events).toEqual([0, 'release', 'pause', 10, 'release']);
});

test('a scan fails where it makes no progress', async () => {
  const { log, range } = smallLog();
  await expect(Array.fromAsync(scan(log.read, { ...range, to: 31 }))).rejects.toThrow(
    'offset 30 cannot be read yet',
  );
});

test('only the scan of a log skips what retention has deleted', async () => {
  const { log, range } = smallLog();
  const starts = [];
  for await (const { from } of scanLog(log, range)) {
    starts.push(from);
    log.logStartOffset = 15;
  }
  expect(starts).toEqual([0, 15, 25]);
  await expect(Array.fromAsync(scan(log.read, range))).rejects.toThrow('deleted');
});
