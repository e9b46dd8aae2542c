import type { Command } from 'commander';
import { partitionName } from '../../base/model/ids.ts';
import { addAdminAction } from '../arguments/declare.ts';
import { heldStableOffsets, LEADERS_TIMEOUT_MS, offsetsOf } from '../cluster/topic-offsets.ts';
import type { CommandContext } from '../command-context.ts';
import { formatColumns } from '../output/columns.ts';

export function addOffsets(program: Command, context: CommandContext): void {
  const command = program
    .command('offsets')
    .description('show the first and the next offset of partitions')
    .argument('<TOPIC>');
  // Shows the first offset of each partition, and the one that its next record will have, with the
  // last stable offset if that is lower.
  addAdminAction(command, context, async (admin, { signal }, topic) => {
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
    const isHeld = known.some(({ stable }) => stable !== undefined);
    const rows = known.map(({ partition, earliest, latest, stable = latest }) => [
      partition,
      earliest,
      latest,
      ...(isHeld ? [stable] : []),
    ]);
    const head = ['PARTITION', 'EARLIEST', 'LATEST', ...(isHeld ? ['STABLE'] : [])];
    return {
      json: known,
      text: known.length > 0 ? formatColumns(head, rows) : '',
      outcomes: offsets,
    };
  });
}
