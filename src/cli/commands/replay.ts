import type { Checkpoint } from '../../client/main.ts';
import { fileCheckpoints } from '../../client/replay/checkpoint-stores.ts';
import { ChunkedOutput } from '../chunked-output.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { tellOffline } from '../offline-notice.ts';
import { addLine, type LineFormat } from '../record-lines.ts';
import { clientPosition, type StartPosition } from '../start-position.ts';

export interface ReplayOptions extends ConnectionOptions, LineFormat {
  readonly from?: StartPosition;
  /** A file that keeps how far the records were printed. */
  readonly checkpoint?: string;
  readonly untilEnd?: boolean;
}

const SAVE_INTERVAL_MS = 1_000;

/**
 * `varve replay`: prints the old records of a topic, says when it has caught up, and goes on live.
 */
export async function replay(
  topic: string,
  options: ReplayOptions,
  context: CommandContext,
): Promise<void> {
  const { clock } = context.env;
  const from = clientPosition(options.from ?? 'earliest', clock.wallMs());
  if (from === 'latest') {
    throw new CommandError(
      ExitCode.usage,
      '--from latest leaves nothing to replay; use `varve consume`',
    );
  }
  const store =
    options.checkpoint === undefined ? undefined : fileCheckpoints<null>(options.checkpoint);
  const saved = await store?.load();
  const output = new ChunkedOutput(context.output);
  let printed: Checkpoint | undefined;
  let savedMs = clock.monotonicMs();
  const save = async (): Promise<void> => {
    if (printed !== undefined) await store?.save({ checkpoint: printed, state: null });
    savedMs = clock.monotonicMs();
  };
  const flush = async (checkpoint: Checkpoint): Promise<void> => {
    await output.flush();
    printed = checkpoint;
    if (clock.monotonicMs() - savedMs >= SAVE_INTERVAL_MS) await save();
  };
  await withClient(context, options, async (client) => {
    await tellOffline(client, context, topic);
    const records = client.replay(topic, {
      from: saved?.checkpoint ?? from,
      signal: context.signal,
    });
    const announced = records.caughtUp.then(async (checkpoint) => {
      await flush(checkpoint);
      if (options.untilEnd) await records.close();
      else context.errors.tell(`caught up with ${topic}\n`);
    });
    const print = async (): Promise<void> => {
      for await (const record of records) {
        if (records.isLive && options.untilEnd) break;
        if (records.isLive) await announced;
        addLine(output, record, options);
        if (records.isLive || output.isFull) await flush(records.checkpoint());
      }
    };
    try {
      await Promise.all([print(), announced]);
    } finally {
      await records.close();
      // Two saves must not write the file at the same time.
      await Promise.allSettled([announced]);
      await save();
    }
  });
}
