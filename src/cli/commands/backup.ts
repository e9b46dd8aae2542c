import { Archive } from '../../backup/archive.ts';
import { Cluster } from '../../backup/cluster.ts';
import { type BackupParts, createBackup } from '../../backup/create.ts';
import { FolderStore } from '../../backup/folder-store.ts';
import { S3Store } from '../../backup/s3-store.ts';
import { Transfer } from '../../backup/transfer.ts';
import {
  type Damage,
  listBackups,
  pruneBackups,
  summaryOf,
  verifyBackups,
} from '../../backup/upkeep.ts';
import { nodeHttp } from '../../env/http-request.ts';
import { nameList } from '../../model/name-list.ts';
import { printable } from '../../model/printable.ts';
import { counted } from '../../model/quantities.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatAge, formatBar, formatBytes, Progress } from '../progress.ts';
import { type CommandResult, printResult } from '../with-admin.ts';

export interface Options {
  readonly json?: boolean;
  readonly rate?: number;
}

export interface CreateOptions extends Options, ConnectionOptions {
  readonly full?: boolean;
}

export interface ListOptions extends Options {
  readonly topic?: string;
}

export interface VerifyOptions extends Options {
  readonly backup?: string;
}

export interface PruneOptions extends Options {
  readonly keep?: number;
  readonly keepFor?: number;
  readonly dryRun?: boolean;
}

/** `varve backup create` */
export function create(
  place: string,
  options: CreateOptions,
  context: CommandContext,
): Promise<void> {
  return withCluster(place, options, context, async (parts) => {
    const summary = summaryOf(await createBackup(parts, options.full));
    const copiedBytes = parts.transfer.doneBytes;
    return {
      json: { ...summary, copiedBytes },
      text: `backup ${summary.id} is complete: ${counted(summary.topics.length, 'topic')}, ${formatBytes(summary.bytes)}; this run copied ${formatBytes(copiedBytes)}\n`,
    };
  });
}

/** `varve backup list` */
export async function list(
  place: string,
  options: ListOptions,
  context: CommandContext,
): Promise<void> {
  const { topic } = options;
  const { backups, damage } = await listBackups(open(place, context), topic);
  const nowMs = context.env.clock.wallMs();
  const rows = backups.map(({ id, timeMs, topics, records, bytes }) => [
    ...[id, formatAge(Math.max(0, nowMs - timeMs)), topics.length, records, formatBytes(bytes)],
  ]);
  await printResult(context, options, {
    json: backups,
    text: formatColumns(['BACKUP', 'AGE', 'TOPICS', 'RECORDS', 'SIZE'], rows),
  });
  if (damage.length > 0) throw new CommandError(ExitCode.failure, damage.map(describe).join('; '));
  // A disk that is not mounted looks like this.
  if (backups.length === 0)
    throw new CommandError(
      ExitCode.failure,
      `${place} has no complete backup${topic === undefined ? '' : ` with topic ${topic}`}`,
    );
}

/** `varve backup verify` */
export async function verify(
  place: string,
  options: VerifyOptions,
  context: CommandContext,
): Promise<void> {
  const archive = open(place, context);
  const ids = await archive.someIds(options.backup);
  const transfer = new Transfer(context.env, options.rate);
  const damage = await showing(transfer, context, () =>
    verifyBackups(archive, ids, transfer, context.signal),
  );
  const whole = ids.filter((id) => !damage.some(({ backups }) => backups.includes(id)));
  const read = `${counted(ids.length, 'backup')}, ${formatBytes(transfer.doneBytes)}`;
  await printResult(context, options, {
    json: { whole, damage },
    text: damage.map((each) => `${describe(each)}\n`).join('') || `all is whole: ${read}\n`,
  });
  if (damage.length === 0) return;
  const rest =
    whole.length > 0
      ? `the newest whole backup is ${whole.at(-1)}`
      : 'no backup that was read is whole';
  throw new CommandError(
    ExitCode.failure,
    `${counted(damage.length, 'file')} cannot be used; ${rest}; make a new one with "varve backup create --full"`,
  );
}

const describe = ({ file, problem, records, backups }: Damage): string =>
  `${file} ${problem}${records === undefined ? '' : `: ${records}, in ${nameList(backups)}`}`;

/** `varve backup prune` */
export async function prune(
  place: string,
  options: PruneOptions,
  context: CommandContext,
): Promise<void> {
  const { keep = 1, keepFor: keepMs = 0, dryRun: isDryRun = false } = options;
  if ((options.keep ?? options.keepFor) === undefined)
    throw new CommandError(
      ExitCode.usage,
      'say what stays: --keep N, --keep-for DURATION, or both',
    );
  const nowMs = context.env.clock.wallMs();
  const pruned = await pruneBackups(open(place, context), { keep, keepMs, nowMs, isDryRun });
  const { removed, kept, freedBytes } = pruned;
  await printResult(context, options, {
    json: pruned,
    text: `${isDryRun ? 'would remove' : 'removed'} ${counted(removed.length, 'backup')} and ${formatBytes(freedBytes)}; the oldest that stays is ${kept[0]}\n`,
  });
}

function open(place: string, { env, variables, signal }: CommandContext): Archive {
  if (place.startsWith('s3://'))
    return new Archive(new S3Store(place, { ...env, http: nodeHttp, variables, signal }));
  // One letter is a drive of Windows.
  if (!/^\w{2,}:\//.test(place)) return new Archive(new FolderStore(place, env.random));
  throw new CommandError(ExitCode.usage, `${place} must be a folder or s3://BUCKET/PREFIX`);
}

export async function withCluster(
  place: string,
  options: Options & ConnectionOptions,
  context: CommandContext,
  work: (parts: BackupParts) => Promise<CommandResult>,
): Promise<void> {
  const { env, errors, signal } = context;
  const archive = open(place, context);
  const transfer = new Transfer(env, options.rate);
  // On a terminal a warning takes the place of the line of progress.
  const warn = (text: string): void =>
    errors.tell(`${errors.isTerminal ? '\r\u001b[K' : ''}warning: ${printable(text)}\n`);
  await withClient(context, options, async (client) => {
    const parts = { cluster: new Cluster(client, env, signal, warn), archive, transfer, warn };
    await printResult(context, options, await showing(transfer, context, () => work(parts)));
  });
}

async function showing<T>(
  transfer: Transfer,
  { env, errors }: CommandContext,
  work: () => Promise<T>,
): Promise<T> {
  const progress = new Progress(env, errors, (elapsedMs) => {
    const { doneBytes, totalBytes } = transfer;
    const speed = formatBytes(Math.round((1000 * doneBytes) / Math.max(1, elapsedMs)));
    return `${formatBar(doneBytes, totalBytes || 1)}  ${formatBytes(doneBytes)}  ${speed}/s`;
  });
  try {
    const result = await work();
    transfer.totalBytes = transfer.doneBytes;
    return result;
  } finally {
    progress.stop();
  }
}
