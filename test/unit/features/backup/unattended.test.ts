import { expect, test } from 'vitest';
import { FileError } from '../../../../src/base/env/ports.ts';
import { StoreError } from '../../../../src/base/object-store/store.ts';
import { withoutRepeats } from '../../../../src/features/backup/unattended.ts';

const ofFolder = (code: string, path: string) => {
  const cause = new FileError(code, path, 'write');
  return new StoreError(cause.message, { cause });
};
const ofBucket = (answer: string, name: string) =>
  new StoreError(`cannot write ${name}: ${answer}`, { answer });

test.each([ofFolder, ofBucket])(
  'a failure is told once in ten minutes, whichever file it names (%#)',
  (failure) => {
    let nowMs = 0;
    const told: string[] = [];
    const cluster = { env: { clock: { monotonicMs: () => nowMs } } };
    const warn = withoutRepeats({ cluster, warn: (text: string) => told.push(text) });
    warn('failed', failure('FULL', 'a'));
    warn('failed', failure('FULL', 'b'));
    warn('failed', failure('BROKEN', 'c'));
    nowMs += 600_000;
    warn('failed', failure('FULL', 'd'));
    expect(told).toEqual([
      'failed: cannot write a: FULL',
      'failed: cannot write c: BROKEN',
      'failed: cannot write d: FULL',
    ]);
  },
);
