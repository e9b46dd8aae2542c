import { type ListedPartition, listPartitions } from '../../client/admin/partitions.ts';
import { moveHarms } from '../../operations/harm-survey.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { successes, throwIfAnyFailed } from '../outcomes.ts';
import { untilMoved } from '../until-moved.ts';
import { askingOf, type HarmOptions, warnOfHarm } from '../warn-of-harm.ts';

export interface BrokerDrainOptions extends ConnectionOptions, HarmOptions {
  readonly wait: boolean;
  readonly json?: boolean;
}

/** `varve broker drain`: moves all replicas off a broker. */
export async function drainBroker(
  nodeId: number,
  { wait, dryRun = false, json, yes, ...connection }: BrokerDrainOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors, signal } = context;
  await withClient(context, connection, async (client) => {
    const admin = client.admin();
    const drained = { drainedIds: [nodeId] };
    // Validated first: if one partition has nowhere to go, none is moved.
    const planned = await admin.reassignPartitions(drained, { signal, validateOnly: true });
    throwIfAnyFailed(planned, errors);
    const harms = await moveHarms(askingOf(admin, context), planned);
    const warned = await warnOfHarm(harms, { yes, dryRun }, context);
    if (!dryRun) throwIfAnyFailed(await admin.reassignPartitions(drained, { signal }), errors);
    const isWaited = wait && !dryRun;
    const isHeld = ({ replicaIds }: ListedPartition): boolean => replicaIds.includes(nodeId);
    if (isWaited) {
      await untilMoved(
        admin,
        isHeld,
        (left, progress) => `broker ${nodeId} still holds ${left} partitions${progress}`,
        context,
      );
    }
    // The plan lacks the partitions that an earlier drain has begun to move.
    const stored = isWaited ? [] : await listPartitions(admin, { signal, withHidden: true });
    const left = stored.filter(isHeld).length;
    const moves = successes(planned);
    if (json) {
      await output.writeJson({ nodeId, left, moves, ...warned });
      return;
    }
    const lines = moves.map((move) => `${move.topic}-${move.partition} to ${move.replicaIds}\n`);
    const end = left > 0 ? `has ${left} partitions to move` : 'holds no partition';
    await output.write(`${lines.join('')}broker ${nodeId} ${end}\n`);
  });
}
