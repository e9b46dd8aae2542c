import { resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { nodeId } from '../../base/model/ids.ts';
import { addNoun } from '../arguments/declare.ts';
import { wholeNumber } from '../arguments/option-values.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatCount } from '../output/progress.ts';

const ADOPT_HELP = `
Stop the Kafka. Make the topic here with as many partitions and its retention (varve topic
create), and stop the node. Copy each partition (cp -r KAFKA-LOG-DIR/TOPIC-0 DIR/), then run
this, and start the node. Topics that Kafka has compacted, and logs with a
transaction that is still open, cannot be adopted. If records that were deleted
(kafka-delete-records) share a segment with later ones, it names them, and needs --deleted.`;

export function addLog(program: Command, context: CommandContext): void {
  const noun = addNoun(
    program,
    'log',
    "look into partitions' folders without a broker; also Kafka's",
  );
  noun
    .command('dump')
    .description('show the batches')
    .argument('<DIR>', 'folder of a partition, or data directory')
    .option('--records', 'show the records of each batch, too')
    .option('--json', 'print JSON')
    .action(async (path, options) => {
      const { dumpLog } = await import('./lazy/log-dump.ts');
      await dumpLog(path, options, context);
    });

  noun
    .command('verify')
    .description('check batches, indexes and snapshots')
    .argument('<DIR>', 'folder of a partition, or data directory')
    .option('--json', 'print JSON')
    .action(async (path, options) => {
      const { verifyLog } = await import('./lazy/log-verify.ts');
      await verifyLog(path, options, context);
    });

  noun
    .command('adopt')
    .description("make partitions of a Kafka this node's, after their folders were copied in")
    .argument('<DIR>', 'data directory of a node that is stopped')
    .option('--node-id <N>', 'number of the node (default: 1)', wholeNumber(0))
    .addOption(
      new Option('--deleted <WHAT>', 'what becomes of records that seem deleted in Kafka').choices([
        'drop',
        'keep',
      ] as const),
    )
    .option('--json', 'print JSON')
    .addHelpText('after', ADOPT_HELP)
    .action(async (path, options) => {
      const { env, output } = context;
      const { adoptLogs } = await import('../../server/storage/adopt-logs.ts');
      const { commandLogger } = await import('../output/command-logger.ts');
      const logger = commandLogger(context, 'warn', options.json);
      const node = nodeId(options.nodeId ?? 1);
      const adopted = await adoptLogs(
        { dataDir: resolve(path), nodeId: node, deleted: options.deleted },
        env,
        logger,
      );
      for (const { partition, logStartOffset, logEndOffset } of adopted) {
        const count = formatCount(logEndOffset - logStartOffset);
        if (options.json) await output.writeJson({ partition, logStartOffset, logEndOffset });
        else
          await output.write(`${partition}: ${count} records, from offset ${logStartOffset} on\n`);
      }
      if (adopted.length === 0) {
        throw new CommandError(
          ExitCode.failure,
          `${path}: nothing to adopt; copy the folders of partitions (TOPIC-N) into it first, in the place of those of a topic of that name`,
        );
      }
    });
}
