import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { throwIfAnyFailed } from '../outcomes.ts';
import { LEADERS_TIMEOUT_MS, offsetsOf } from '../topic-offsets.ts';

export interface OffsetsOptions extends ConnectionOptions {
  readonly json?: boolean;
}

/** `varve offsets`: the first offset of each partition, and the one that its next record will have. */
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
      ...{ signal, timeoutMs: LEADERS_TIMEOUT_MS },
    });
    const known = offsets.filter(({ error }) => error === undefined);
    if (options.json) {
      await output.writeJson(
        known.map(({ partition, earliest, latest }) => ({ partition, earliest, latest })),
      );
    } else if (known.length > 0) {
      const rows = known.map((one) => [one.partition, one.earliest, one.latest]);
      await output.write(formatColumns(['PARTITION', 'EARLIEST', 'LATEST'], rows));
    }
    throwIfAnyFailed(offsets, errors);
  });
}
