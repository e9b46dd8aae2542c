import { createInterface } from 'node:readline';
import { formatYaml } from '../../../base/config/yaml-value.ts';
import { partitionName } from '../../../base/model/ids.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { printable } from '../../../base/model/printable.ts';
import { counted } from '../../../base/model/quantities.ts';
import { Cluster } from '../../../features/backup/cluster.ts';
import { Transfer } from '../../../features/backup/transfer.ts';
import { abandon, findStrays } from '../../../features/kafka-import/afterwards.ts';
import type { ImportDeps } from '../../../features/kafka-import/copier.ts';
import { Import, type Imported, type ImportState } from '../../../features/kafka-import/import.ts';
import { chooseTopics, makePlan, type Plan } from '../../../features/kafka-import/plan/plan.ts';
import { isProtected, readRights } from '../../../features/kafka-import/plan/rights.ts';
import { readProperties } from '../../../features/kafka-import/properties/read-properties.ts';
import { Kafka } from '../../../features/kafka-import/source/kafka.ts';
import type { KeyValues } from '../../arguments/option-values.ts';
import { withClient } from '../../cluster/connection.ts';
import { type AdminOptions, type CommandResult, printResult } from '../../cluster/with-admin.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { formatBytes, formatCount, Progress } from '../../output/progress.ts';
import { disksText, importPlanText } from './import-plan-text.ts';

export interface SourceOptions {
  readonly from?: string;
  readonly bootstrapServer?: string;
}

export interface Options extends SourceOptions, AdminOptions {
  readonly all?: boolean;
  readonly dryRun?: boolean;
  readonly finish?: boolean;
  readonly yes?: boolean;
  readonly abandon?: boolean;
  readonly config?: KeyValues;
  readonly replicationFactor?: number;
  readonly skipGroup?: readonly string[];
  readonly rate?: number;
  readonly force?: boolean;
  readonly keepAccessMode?: boolean;
}

const QUESTION =
  'the copy is verified. Stop the producers and consumers of these topics, and deny Write on them in Kafka. Then enter "yes"';

/** `varve kafka import` */
export async function importTopics(
  names: readonly string[],
  options: Options,
  context: CommandContext,
): Promise<void> {
  if (names.length > 0 === Boolean(options.all))
    throw new CommandError(ExitCode.usage, 'name the topics, or give --all');
  if (options.yes && !options.finish)
    throw new CommandError(ExitCode.usage, '--yes needs --finish');
  const topics = options.all ? undefined : names;
  const { env } = context;
  const warn = (text: string): void => say(context, `warning: ${text}`);
  // Work in the background must end with the command, also after a failure.
  const ended = new AbortController();
  const signal = AbortSignal.any([context.signal, ended.signal]);
  const run = async (cluster: Cluster): Promise<CommandResult> => {
    if (options.abandon) {
      const deleted = await abandon(cluster, topics);
      const text =
        deleted.length > 0
          ? `deleted the copies of ${nameList(deleted)}; stop any consumer that waits for them, as it would miss the offsets of another import`
          : 'there is no such copy';
      return { json: { deleted }, text: `${text}\n` };
    }
    using kafka = await connectToKafka(options, context, signal);
    const deps = { cluster, kafka, transfer: new Transfer(env, options.rate), warn };
    return await move(deps, topics, options, context);
  };
  await withClient(context, options, async (client) => {
    try {
      await printResult(context, options, await run(new Cluster(client, env, signal, warn)));
    } catch (error) {
      context.signal.throwIfAborted();
      throw error;
    } finally {
      ended.abort();
    }
  });
}

async function move(
  deps: ImportDeps,
  topics: readonly string[] | undefined,
  options: Options,
  context: CommandContext,
): Promise<CommandResult> {
  const { cluster, kafka } = deps;
  const { config: configs = {}, replicationFactor, skipGroup: skippedGroups = [] } = options;
  const wanted = { topics, configs, replicationFactor, skippedGroups };
  const plan = await makePlan(cluster, kafka, wanted);
  const strays = await warnOfStrays(deps, plan.openTopics);
  if (plan.topics.length === 0 && strays > 0) throw lacksStrays();
  if (plan.topics.length === 0)
    return {
      json: { plan },
      text: `${nameList(plan.openTopics)}: imported already, and Kafka has got no record since\n`,
    };
  if (!options.json) await context.output.write(importPlanText(plan));
  if (options.dryRun)
    return { json: { plan }, text: 'this was a dry run, and nothing is changed\n' };
  await checkPlan(cluster, plan, options);
  const running = await Import.begin(deps, plan, wanted, (text) => say(context, text));
  const show = (): Progress =>
    new Progress(context.env, context.errors, () => stateText(running.state), { isLogged: true });
  let progress = show();
  const confirm = async (): Promise<void> => {
    // The line of progress would overwrite what the operator types.
    progress.stop();
    await askForYes(context, kafka.signal);
    progress = show();
  };
  try {
    if (!options.finish) return await running.follow();
    const imported = await running.finish(options.yes ? async () => {} : confirm);
    // The command may have been paused between its last look at Kafka and the opening.
    const late = await warnOfStrays(
      deps,
      plan.topics.map(({ name }) => name),
    ).catch(() => 0);
    if (strays + late > 0) throw lacksStrays();
    if (topics === undefined) await checkNoNewTopics(deps, plan);
    return { json: { plan, ...imported }, text: importedText(imported) };
  } finally {
    progress.stop();
  }
}

async function checkPlan(
  cluster: Cluster,
  { disks, rights }: Plan,
  options: Options,
): Promise<void> {
  const refused = (text: string) => new CommandError(ExitCode.refused, text);
  if (disks && disks.neededBytes > disks.roomBytes && !options.force)
    throw refused(`the disks are ${disksText(disks)}; add nodes, or give --force`);
  if (rights === undefined && options.finish && !options.force)
    throw refused(
      'Kafka hides the groups that this user may not describe, and they would lose their offsets; grant it Describe on the cluster, or give --force if the plan has all groups',
    );
  if (options.keepAccessMode || !isProtected(rights)) return;
  const { accessMode } = await cluster.retry(() => cluster.snapshot());
  if (accessMode !== 'enforce')
    throw refused(
      `Kafka has ACLs, and this cluster has access.mode=${accessMode}, so anybody could read the copies; copy the ACLs and set access.mode=enforce, or give --keep-access-mode`,
    );
}

/** The others stay open, so that the next run has only the new topics to verify. */
async function checkNoNewTopics({ cluster, kafka }: ImportDeps, plan: Plan): Promise<void> {
  const known = new Set([...plan.openTopics, ...plan.topics.map(({ name }) => name)]);
  const { names } = await cluster.retry(() => chooseTopics(kafka, undefined));
  const added = names.filter((name) => !known.has(name));
  if (added.length > 0)
    throw new CommandError(
      ExitCode.failure,
      `the planned topics are open, but ${nameList(added)} was created in Kafka meanwhile; run the command again before you start the clients`,
    );
}

/** Returns the number of partitions that have any. */
async function warnOfStrays(
  { cluster, kafka, warn }: ImportDeps,
  names: readonly string[],
): Promise<number> {
  const strays = await findStrays(cluster, kafka, names);
  for (const { from, to, ...place } of strays)
    warn(
      `Kafka has got offsets ${from} to ${to - 1} of ${partitionName(place)} after the cut-over`,
    );
  return strays.length;
}

const lacksStrays = (): CommandError =>
  new CommandError(
    ExitCode.failure,
    'the topics are open, and Varve lacks these records; stop their producer, and send them to Varve',
  );

async function askForYes(context: CommandContext, signal: AbortSignal): Promise<void> {
  say(context, QUESTION);
  try {
    for await (const line of createInterface({ input: context.input, signal })) {
      if (line.trim().toLowerCase() === 'yes') return;
      say(context, 'enter "yes", or stop the command');
    }
  } finally {
    context.input.destroy();
  }
  throw new CommandError(
    ExitCode.usage,
    'the input has ended without "yes", so the topics stay closed; if their clients are stopped, add --yes',
  );
}

const stateText = ({ readBytes, lag, unverified }: ImportState): string =>
  `read ${formatBytes(readBytes)} from Kafka; lag ${formatCount(lag)}${unverified > 0 ? `; ${formatCount(unverified)} offsets to verify` : ''}`;

const importedText = ({ topics, groups }: Imported): string =>
  [
    ...topics.map(({ name, ends }) => `${name} is open; its partitions end at ${ends.join(', ')}`),
    `${counted(groups.length, 'group')} with offsets${groups.length > 0 ? `: ${groups.join(', ')}` : ''}`,
    'start the clients with the address of Varve',
  ]
    .map((line) => `${printable(line)}\n`)
    .join('');

/** `varve kafka acls` */
export async function printAcls(options: SourceOptions, context: CommandContext): Promise<void> {
  using kafka = await connectToKafka(options, context, context.signal);
  const rights = await readRights(kafka);
  if (rights === undefined)
    throw new CommandError(
      ExitCode.refused,
      'Kafka lists its ACLs only for a user with Describe on the cluster',
    );
  for (const acl of rights.leftOut) say(context, `warning: a file cannot declare ${acl}`);
  await context.output.write(formatYaml({ acls: rights.grants }));
}

async function connectToKafka(
  { from, bootstrapServer }: SourceOptions,
  context: CommandContext,
  signal: AbortSignal,
): Promise<Kafka> {
  const { env, variables } = context;
  const access = await readProperties(from, bootstrapServer, {
    readFile: (path) => env.files.readFile(path),
    variables,
    warn: (text) => say(context, `warning: ${text}`),
  });
  return new Kafka(access, env, signal);
}

function say({ errors }: CommandContext, text: string): void {
  errors.tell(`${errors.isTerminal ? '\r\u001b[K' : ''}${printable(text)}\n`);
}
