import { Command } from 'commander';
import { SERVER_VERSION } from '../server/version.ts';
import { completionScript } from './arguments/completion.ts';
import type { CommandContext } from './command-context.ts';
import { addAcl } from './commands/acl.ts';
import { addApply } from './commands/apply.ts';
import { addBackup } from './commands/backup.ts';
import { addBroker } from './commands/broker.ts';
import { addCluster } from './commands/cluster.ts';
import { addConfig } from './commands/config.ts';
import { addConsume } from './commands/consume.ts';
import { addEvents } from './commands/events.ts';
import { addGroup } from './commands/group.ts';
import { addKafka } from './commands/kafka.ts';
import { addLocal } from './commands/local.ts';
import { addLog } from './commands/log.ts';
import { addOffsets } from './commands/offsets.ts';
import { addPartition } from './commands/partition.ts';
import { addProduce } from './commands/produce.ts';
import { addQueue } from './commands/queue.ts';
import { addQuorum } from './commands/quorum.ts';
import { addQuota } from './commands/quota.ts';
import { addReplay } from './commands/replay.ts';
import { addSchedule } from './commands/schedule.ts';
import { addSnapshot } from './commands/snapshot.ts';
import { addStart } from './commands/start.ts';
import { addTable } from './commands/table.ts';
import { addTier } from './commands/tier.ts';
import { addTopic } from './commands/topic.ts';
import { addTransaction } from './commands/transaction.ts';
import { addUser } from './commands/user.ts';
import { exitCodeHelp } from './exit-code.ts';

/** The tree of all commands. The help and the completion are generated from it. */
export function buildProgram(context: CommandContext): Command {
  const program = new Command('varve')
    .description('A partitioned commit log: run a broker, make topics, write and read records.')
    .version(SERVER_VERSION, '-V, --version', 'show the version')
    .helpOption('-h, --help', 'show help')
    .helpCommand(false)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => context.output.tell(text),
      writeErr: (text) => context.errors.tell(text),
      getOutHelpWidth: () => context.output.columns,
      getErrHelpWidth: () => context.errors.columns,
      getOutHasColors: () => false,
      getErrHasColors: () => false,
      outputError: (text, write) => write(usageError(withoutSecrets(text))),
    })
    .addHelpText('after', `\nExit codes:\n${exitCodeLines()}`);
  for (const add of commands) add(program, context);
  return program;
}

/** In the order of the help. */
const commands = [
  addStart,
  addLocal,
  addApply,
  addTopic,
  addProduce,
  addConsume,
  addReplay,
  addOffsets,
  addEvents,
  addTable,
  addGroup,
  addQueue,
  addSchedule,
  addTransaction,
  addBackup,
  addTier,
  addKafka,
  addUser,
  addAcl,
  addQuota,
  addCluster,
  addBroker,
  addPartition,
  addQuorum,
  addLog,
  addSnapshot,
  addConfig,
  addCompletion,
];

function addCompletion(program: Command, context: CommandContext): void {
  program
    .command('completion')
    .description('print a script that completes commands and options in a shell')
    .addArgument(program.createArgument('<SHELL>').choices(['bash', 'zsh', 'fish']))
    .action((shell) => context.output.write(completionScript(shell, program)));
}

const exitCodeLines = (): string =>
  exitCodeHelp.map(([code, meaning]) => `  ${code.padEnd(8)}  ${meaning}`).join('\n');

/** Reformats Commander's message, with its full stops and hint line, as one line. */
function usageError(text: string): string {
  const line = text
    .trim()
    .replace(/^error: /, '')
    .replace(/is invalid\. (\w)/, (_, first: string) => `is invalid: ${first.toLowerCase()}`)
    .replace(/\.$/, '')
    .replace(/\n+/g, ' ');
  return `varve: ${line}\n`;
}

/** The parser repeats a wrong argument, and people try passwords in options and in addresses. */
const withoutSecrets = (text: string): string =>
  text.replace(/(--(?:password|token)=).*'/, "$1…'").replace(/'[^']*:[^']*@/, "'…@");
