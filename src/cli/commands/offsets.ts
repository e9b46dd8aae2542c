import { partitionName } from '../../model/ids.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { throwIfAnyFailed } from '../outcomes.ts';
import { heldStableOffsets, LEADERS_TIMEOUT_MS, offsetsOf } from '../topic-offsets.ts';

export interface OffsetsOptions extends ConnectionOptions {
  readonly json?: boolean;
}

/**
 * `varve offsets`: the first offset of each partition, and the one that its next record will have,
 * with the last stable offset if that is lower.
 */
export async function showOffsets(
  topic: string,
  options: OffsetsOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors, signal } = context;
  await withClient(context, options, async (client) => {
    const admin = client.admin();
    const { partitions } = await admin.describeTopic(topic, { signal });
    const asked = partitions.map(({ partition }) => ({ topic, partition }));
    const offsets = await offsetsOf(admin, asked, {
      signal,
      timeoutMs: LEADERS_TIMEOUT_MS,
    });
    const held = await heldStableOffsets(admin, signal);
    const known = offsets
      .filter(({ error }) => error === undefined)
      .map(({ partition, earliest, latest }) => {
        const stable = held.get(partitionName({ topic, partition })) ?? latest;
        return { partition, earliest, latest, ...(stable < latest && { stable }) };
      });
    if (options.json) {
      await output.writeJson(known);
    } else if (known.length > 0) {
      const isHeld = known.some(({ stable }) => stable !== undefined);
      const rows = known.map(({ partition, earliest, latest, stable = latest }) => [
        partition,
        earliest,
        latest,
        ...(isHeld ? [stable] : []),
      ]);
      const head = ['PARTITION', 'EARLIEST', 'LATEST', ...(isHeld ? ['STABLE'] : [])];
      await output.write(formatColumns(head, rows));
    }
    throwIfAnyFailed(offsets, errors);
  });
}
