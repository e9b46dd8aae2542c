import { type Command, Option } from 'commander';
import type { Checkpoint, ReplayOptions } from '../../client/main.ts';
import { fileCheckpoints } from '../../client/replay/checkpoint-stores.ts';
import { addConnection, addLineFormat } from '../arguments/declare.ts';
import { someText, startPosition } from '../arguments/option-values.ts';
import { clientPosition, type StartPosition } from '../arguments/start-position.ts';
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
    .option('--until-end', 'stop when the replay has caught up')
    .addOption(
      new Option('--until <TIME>', 'print only the records before a time, or how long ago (-5m)')
        .argParser(startPosition)
        .conflicts('untilEnd'),
    )
    .addOption(
      new Option('--until-checkpoint <FILE>', 'stop at the position that this file has')
        .argParser(someText)
        .conflicts(['untilEnd', 'until']),
    );
  addConnection(addLineFormat(command)).action(async (topic, options) => {
    const { clock } = context.env;
    const nowMs = clock.wallMs();
    const from = clientPosition(options.from ?? 'earliest', nowMs);
    const until = await endOf(options, nowMs);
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
      const records = client.replay(topic, {
        from: saved?.checkpoint ?? from,
        ...(until !== undefined && { until }),
        onIncomplete: options.onIncomplete,
        signal: context.signal,
      });
      const announced = records.caughtUp.then(async (checkpoint) => {
        await flush(checkpoint);
        if (until === undefined) context.errors.tell(`caught up with ${topic}\n`);
      });
      const print = async (): Promise<void> => {
        for await (const record of records) {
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

async function endOf(
  options: { until?: StartPosition; untilCheckpoint?: string; untilEnd?: true },
  nowMs: number,
): Promise<ReplayOptions['until']> {
  const { until, untilCheckpoint: path, untilEnd } = options;
  if (path !== undefined) {
    const saved = await fileCheckpoints(path).load();
    if (saved === undefined) throw new CommandError(ExitCode.usage, `there is no file ${path}`);
    return saved.checkpoint;
  }
  if (until === undefined) return untilEnd && 'end';
  const time = clientPosition(until, nowMs);
  if (typeof time === 'object' && 'timestampMs' in time) return time;
  throw new CommandError(
    ExitCode.usage,
    '--until takes a time (2026-01-31T12:00:00Z, 1769860800000ms) or how long ago (-5m); see also --until-end and --until-checkpoint',
  );
}
