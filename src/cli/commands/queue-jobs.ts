import { type Command, Option } from 'commander';
import { printable } from '../../base/model/printable.ts';
import { counted } from '../../base/model/quantities.ts';
import type { QueueWorker, SteeredJobs, UnfinishedJob } from '../../client/main.ts';
import { impactsOfDrop } from '../../tools/operations/queue-impact.ts';
import { addAdminOptions } from '../arguments/declare.ts';
import { addItem, someText, wholeNumber } from '../arguments/option-values.ts';
import { withClient } from '../cluster/connection.ts';
import { printResult, withAdmin } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatColumns } from '../output/columns.ts';
import { warnOfImpact } from '../warnings/warn-of-impact.ts';
import {
  excerptOf,
  explainUnknown,
  jsonOfJob,
  STACKS_HELP,
  stacksText,
  timeText,
} from './queue-text.ts';

const JOBS_HEAD = ['ID', 'STATE', 'FAILURES', 'DUE', 'WORKER', 'KEY', 'VALUE', 'LAST-ERROR'];
const WORKERS_HEAD = ['ID', 'CLIENT', 'USER', 'HOST', 'SINCE', 'RUNNING'];
const ID_HELP = 'a job of "varve queue jobs", as mail/0/17; may be repeated';
const SKIP_HELP = `
A job that runs or is finished is skipped. The command changes the others, names each skipped job with the reason, and exits with 4.`;

/** The commands that list, retry and drop jobs, and list workers. */
export function addJobs(noun: Command, context: CommandContext): void {
  /** A script must not take a skipped job for changed. */
  const failIfSkipped = ({ skipped }: SteeredJobs): void => {
    const lines = skipped.map(({ id, reason }) => printable(`skipped ${id}: ${reason}`));
    for (const line of lines.slice(0, -1)) context.errors.tell(`varve: ${line}\n`);
    if (lines.length > 0) throw new CommandError(ExitCode.refused, lines.at(-1)!);
  };

  const list = noun
    .command('jobs')
    .description('list the unfinished jobs of a queue with their ids and last errors')
    .argument('<NAME>')
    .addOption(
      new Option('--state <STATE>', 'only these; "varve queue dead-letters" has the dead').choices([
        'waiting',
        'running',
        'retrying',
      ]),
    )
    .option('--stacks', STACKS_HELP)
    .option('--limit <N>', 'most jobs of the page (default: 100)', wholeNumber(1, 1_000))
    .option('--cursor <CURSOR>', 'go on behind the page that has named it', someText);
  addAdminOptions(list).action((name, options) =>
    withAdmin(context, options, async (admin, call) => {
      const { state, limit } = options;
      const page = await admin.listJobs(name, { ...call, state, limit, cursor: options.cursor });
      const { jobs, cursor = null } = page;
      if (cursor !== null && !options.json)
        context.errors.tell(`more may follow; add --cursor ${cursor}\n`);
      return {
        json: { jobs: jobs.map(jsonOfJob), cursor },
        text:
          formatColumns(JOBS_HEAD, jobs.map(rowOfJob)) + (options.stacks ? stacksText(jobs) : ''),
      };
    }).catch(explainUnknown(name)),
  );

  const retry = noun
    .command('retry')
    .description('end the wait of jobs; they keep their attempts')
    .argument('<NAME>')
    .option('--all', 'all that wait for a retry')
    .addOption(new Option('--id <ID>', ID_HELP).argParser(addItem).conflicts('all'))
    .addHelpText('after', SKIP_HELP);
  addAdminOptions(retry).action(async (name, options) => {
    const { all, id: ids } = options;
    if (!all && !ids) throw new CommandError(ExitCode.usage, 'give --id or --all');
    await withClient(context, options, async (client) => {
      const choice = ids ? { ids } : ({ all: true } as const);
      const done = await client.admin().retryJobs(name, choice, { signal: context.signal });
      const text = `ended the wait of ${counted(done.count, 'job')} of ${name}\n`;
      await printResult(context, options, { json: { name, ...done }, text });
      failIfSkipped(done);
    }).catch(explainUnknown(name));
  });

  const drop = noun
    .command('drop')
    .description('finish jobs without running them, and without a dead letter')
    .argument('<NAME>')
    .requiredOption('--id <ID>', ID_HELP, addItem)
    .option('--yes', 'do not ask after a warning')
    .addHelpText('after', `${SKIP_HELP}\n"varve queue reset NAME --to latest" gives up all jobs.`);
  addAdminOptions(drop).action((name, options) =>
    withClient(context, options, async (client) => {
      const ids = options.id;
      const warned = await warnOfImpact(impactsOfDrop(name, ids), options, context);
      const done = await client.admin().dropJobs(name, { ids }, { signal: context.signal });
      const text = `dropped ${counted(done.count, 'job')} of ${name}\n`;
      await printResult(context, options, { json: { name, ...done, ...warned }, text });
      failIfSkipped(done);
    }).catch(explainUnknown(name)),
  );

  const workers = noun
    .command('workers')
    .description('list the workers of a queue, the oldest first')
    .argument('<NAME>');
  addAdminOptions(workers).action((name, options) =>
    withAdmin(context, options, async (admin, call) => {
      const found = await admin.listWorkers(name, call);
      return { json: found, text: formatColumns(WORKERS_HEAD, found.map(rowOfWorker)) };
    }).catch(explainUnknown(name)),
  );
}

const rowOfJob = (job: UnfinishedJob) => [
  job.id,
  job.isBlocked ? 'blocked' : job.state,
  job.failures,
  job.dueMs === null ? '-' : timeText(job.dueMs),
  job.workerId ?? '-',
  excerptOf(job.key),
  excerptOf(job.value),
  job.lastError ?? '-',
];

const rowOfWorker = (worker: QueueWorker) => [
  ...[worker.id, worker.clientId, worker.principal, worker.host].map((text) => text || '-'),
  timeText(worker.sinceMs),
  worker.running,
];
