import { type Command, Option } from 'commander';
import type { Checkpoint } from '../../client/main.ts';
import { fileCheckpoints } from '../../client/replay/checkpoint-stores.ts';
import { addConnection, addLineFormat } from '../arguments/declare.ts';
import { someText, startPosition } from '../arguments/option-values.ts';
import { clientPosition } from '../arguments/start-position.ts';
import { checkStart } from '../cluster/check-start.ts';
import { withClient } from '../cluster/connection.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { ChunkedOutput } from '../output/chunked-output.ts';
import { addLine } from '../output/record-lines.ts';
import { tellOffline } from '../warnings/offline-notice.ts';

const SAVE_INTERVAL_MS = 1_000;

export function addReplay(program: Command, context: CommandContext): void {
  const command = program
    .command('replay')
    .description('print the old records, say when that is done, and go on live')
    .argument('<TOPIC>')
    .option(
      '--from <WHERE>',
      'earliest (the default), an offset, a time or how long ago (-5m)',
      startPosition,
    )
    .option(
      '--checkpoint <FILE>',
      'keep the position in this file; if it exists, go on from there',
      someText,
    )
    .addOption(
      new Option('--on-incomplete <WHAT>', 'if records or tombstones are gone that it never saw')
        .choices(['fail', 'warn'] as const)
        .default('fail' as const),
    )
    .option('--until-end', 'stop when the replay has caught up');
  addConnection(addLineFormat(command)).action(async (topic, options) => {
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
    if ((saved?.state ?? null) !== null)
      throw new CommandError(
        ExitCode.refused,
        `${options.checkpoint} holds the state of a projection, which this command would overwrite; give another file`,
      );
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
      if (!saved) await checkStart(topic, { from }, client, context.signal);
      if (options.untilEnd) {
        // A replay catches up at an open transaction. This read waits for those that are open.
        const { signal } = context;
        const end = client.consumer({ topics: [topic], from: 'latest', until: 'end', signal });
        for await (const _ of end) break;
        await end.close();
      }
      const { movedTo } = await client.admin().describeTopic(topic, { signal: context.signal });
      const records = client.replay(topic, {
        // A store that has moved refuses readers without an end.
        ...(options.untilEnd && movedTo !== undefined && { until: 'end' }),
        from: saved?.checkpoint ?? from,
        onIncomplete: options.onIncomplete,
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
  });
}
