import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { memoryEnv } from '../../../../../src/base/env/memory-env.ts';
import { noMetrics } from '../../../../../src/base/telemetry/no-metrics.ts';
import { Bucket } from '../../../../../src/features/tiers/bucket.ts';
import { bytesOf, emptyRoot } from '../../../../../src/features/tiers/format/manifest.ts';
import { expiredBefore } from '../../../../../src/features/tiers/leader/remote-retention.ts';
import { Revision } from '../../../../../src/features/tiers/leader/revision.ts';
import { PartitionObjects } from '../../../../../src/features/tiers/partition-objects.ts';
import { MemoryStore } from '../../backup/backup-world.ts';

const chunkAt = (baseOffset, bytes) => ({
  ...{ name: `${baseOffset}.chunk`, baseOffset, endOffset: baseOffset + 10, bytes },
  ...{ maxTimestampMs: 1, markers: 0, indexBytes: 0, keyBytes: 0, uploadedMs: 1 },
});

test('a manifest of many pages has what a list has, and retention counts each byte once', async () => {
  const { timers, random } = memoryEnv();
  const steps = fc.array(
    fc.tuple(fc.constantFrom('append', 'append', 'keep', 'replace'), fc.nat(45)),
    { minLength: 10, maxLength: 30 },
  );
  const property = fc.property(steps, async (drawn) => {
    const objects = new PartitionObjects(
      { topicId: 't', partition: 0 },
      new Bucket(new MemoryStore(), timers, noMetrics),
    );
    let [root, list, start] = [emptyRoot(0), [], 0];
    for (const [number, [step, n]] of drawn.entries()) {
      const revision = new Revision(number + 1, root, objects, random, 3);
      const end = list.at(-1)?.endOffset ?? start;
      if (step === 'append') {
        const added = Array.from({ length: 1 + (n % 7) }, (_, at) => chunkAt(end + 10 * at, n + 1));
        list.push(...added);
        await revision.append(added);
      } else if (step === 'keep') {
        start += n;
        list = list.filter(({ endOffset }) => endOffset > start);
        await revision.keep(start);
      } else if (list.length > 0) {
        const at = n % list.length;
        list[at] = chunkAt(list[at].baseOffset, 1);
        await revision.replace([list[at]]);
      }
      const pointer = await revision.finish([]);
      root = await objects.rootOf(pointer);
      expect(await Array.fromAsync(objects.chunks(root))).toEqual(list);
      expect(pointer).toMatchObject({ startOffset: start, bytes: bytesOf(list) });
      if (list.length < 3) continue;
      for (const chunk of list)
        expect(await objects.chunkAt(root, chunk.baseOffset + (n % 10))).toEqual(chunk);
      const local = {
        logStartOffset: start,
        localStartOffset: list.at(-2).baseOffset,
        sizeInBytes: bytesOf(list.slice(-2)),
        arrivals: [],
      };
      const last = list.slice(0, -2).findLast((_, at) => bytesOf(list.slice(at + 1)) >= 5 * n);
      expect(
        await expiredBefore(objects, root, local, { retentionMs: -1, retentionBytes: 5 * n }, 0),
      ).toBe(last?.endOffset ?? start);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 40 });
});
