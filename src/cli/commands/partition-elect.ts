import { UNCLEAN_ELECTION } from '../../operations/harm.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { successes, throwIfAnyFailed } from '../outcomes.ts';
import { warnOfHarm } from '../warn-of-harm.ts';

export interface PartitionElectOptions extends ConnectionOptions {
  readonly unclean?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

export async function electLeaders(
  topic: string | undefined,
  partition: number | undefined,
  { unclean = false, json, yes, ...connection }: PartitionElectOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors, signal } = context;
  await withClient(context, connection, async (client) => {
    const admin = client.admin();
    const ofTopic = async (name: string) =>
      (await admin.describeTopic(name, { signal })).partitions.map((each) => ({
        topic: name,
        partition: each.partition,
      }));
    const named = topic === undefined ? [] : [{ topic, partition: partition ?? 0 }];
    const asked = topic !== undefined && partition === undefined ? await ofTopic(topic) : named;
    if (unclean) await warnOfHarm([UNCLEAN_ELECTION], { yes }, context);
    const outcomes = await admin.electLeaders(asked, { signal, unclean });
    // Partitions that have the right leader already are no failure.
    const elected = outcomes.filter(({ error }) => error?.code !== 'ELECTION_NOT_NEEDED');
    const leaders = successes(elected);
    if (json) await output.writeJson(leaders);
    else {
      const lines = leaders.map(
        (each) => `${each.topic}-${each.partition} is led by ${each.leaderId}\n`,
      );
      const isWell = elected.length === 0;
      await output.write(isWell ? 'all have the leader that they should have\n' : lines.join(''));
    }
    throwIfAnyFailed(elected, errors);
  });
}
