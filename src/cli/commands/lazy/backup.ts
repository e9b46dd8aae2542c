import { stat, writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { fileText } from '../../../base/config/file-text.ts';
import { delay } from '../../../base/env/abortable.ts';
import { FileError } from '../../../base/env/ports.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { printable } from '../../../base/model/printable.ts';
import { counted } from '../../../base/model/quantities.ts';
import { storeAt } from '../../../base/object-store/open-store.ts';
import { Archive } from '../../../features/backup/archive.ts';
import { Cluster, isPassing } from '../../../features/backup/cluster.ts';
import { backUpContinuously, RETRY_MS } from '../../../features/backup/continuous.ts';
import { type BackupDeps, createBackup } from '../../../features/backup/create.ts';
import type { LeaseDeps } from '../../../features/backup/lease.ts';
import type { Manifest } from '../../../features/backup/manifest.ts';
import { pruneBackups } from '../../../features/backup/prune.ts';
import { keeping } from '../../../features/backup/prune-rules.ts';
import { whileReading } from '../../../features/backup/read-leases.ts';
import { Transfer } from '../../../features/backup/transfer.ts';
import {
  type BackupSummary,
  type Damage,
  listBackups,
  summaryOf,
  verifyBackups,
} from '../../../features/backup/upkeep.ts';
import { type ConnectionOptions, withClient } from '../../cluster/connection.ts';
import { type CommandResult, printResult } from '../../cluster/with-admin.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { formatColumns } from '../../output/columns.ts';
import { formatKeyUses } from '../../output/key-uses.ts';
import { formatAge, formatBar, formatBytes, Progress } from '../../output/progress.ts';
import { confirming } from '../../warnings/confirm.ts';

export interface Options {
  readonly json?: boolean;
  readonly rate?: number;
  readonly keyFile?: string;
}

export interface CreateOptions extends Options, ConnectionOptions {
  readonly full?: boolean;
  readonly exclude?: readonly string[];
  readonly every?: number;
  readonly yes?: boolean;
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
export async function create(
  place: string,
  options: CreateOptions,
  context: CommandContext,
): Promise<void> {
  await checkParent(place);
  if (options.every !== undefined) return await createEvery(options.every, place, options, context);
  await confirming(options, context, (force) =>
    withCluster(place, options, context, async (deps) =>
      created(
        await createBackup({ ...deps, excluded: options.exclude, force }, options.full),
        deps.transfer.doneBytes,
      ),
    ),
  );
}

/** A backup creates only the last level of its folder. */
async function checkParent(place: string): Promise<void> {
  const parent = dirname(resolve(place));
  if (/^\w{2,}:\//.test(place) || (await stat(parent).catch(({ code }) => code)) !== 'ENOENT')
    return;
  throw new CommandError(
    ExitCode.failure,
    `${parent} does not exist; mount its disk, or create it`,
  );
}

function created(manifest: Manifest, copiedBytes: number) {
  const summary = summaryOf(manifest);
  const without = summary.excluded ? ` (without ${nameList(summary.excluded)})` : '';
  return {
    json: { ...summary, copiedBytes },
    text: `backup ${summary.id} is complete: ${counted(summary.topics.length, 'topic')}${without}, ${formatBytes(summary.bytes)}; this run copied ${formatBytes(copiedBytes)}\n`,
  };
}

function createEvery(
  everyMs: number,
  place: string,
  options: CreateOptions,
  context: CommandContext,
): Promise<void> {
  return untilStopped(place, options, context, created, (deps, print) =>
    backUpContinuously({ ...deps, excluded: options.exclude, force: options.yes }, everyMs, print),
  );
}

/** Runs a command that prints a line for each backup. A signal is its ordinary end. */
export async function untilStopped(
  place: string,
  options: Options & ConnectionOptions,
  context: CommandContext,
  lineOf: (manifest: Manifest, copiedBytes: number) => { json: object; text: string },
  run: (deps: BackupDeps, print: (manifest: Manifest) => Promise<void>) => Promise<void>,
): Promise<void> {
  const { env, signal } = context;
  const { archive, warn } = await open(place, options, context);
  const transfer = new Transfer(env, options.rate);
  const print = (manifest: Manifest): Promise<void> => {
    const { json, text } = lineOf(manifest, transfer.doneBytes);
    transfer.doneBytes = 0;
    return context.output.write(options.json ? `${JSON.stringify(json)}\n` : text);
  };
  while (!signal.aborted) {
    await withClient(context, options, (client) => {
      const cluster = new Cluster(client, env, signal, warn);
      return run({ cluster, archive, transfer, warn }, print);
    }).catch(async (error: Error) => {
      if (signal.aborted) return;
      if (!isPassing(error)) throw error;
      warn(`${error.message}; the command keeps trying`);
      await delay(RETRY_MS, env.timers, signal).catch(() => {});
    });
  }
}

/** `varve backup keygen` */
export async function keygen(file: string, context: CommandContext): Promise<void> {
  const { newKey } = await import('../../../base/object-store/age-key.ts');
  const key = await newKey();
  await writeFile(file, key, { flag: 'wx', mode: 0o600, flush: true }).catch((cause) => {
    if (cause.code !== 'EEXIST') throw new FileError(cause.code, file, 'write', { cause });
    throw new CommandError(
      ExitCode.failure,
      `${file} exists, and backups may need it; name a new file`,
    );
  });
  const text = `${file} has a new key; keep a copy at another site, as nobody can read the backups without it\n`;
  await context.output.write(text);
}

/** `varve backup list` */
export async function list(
  place: string,
  options: ListOptions,
  context: CommandContext,
): Promise<void> {
  const { topic } = options;
  const { archive } = await open(place, options, context);
  const { backups, damage } = await listBackups(archive, topic);
  const nowMs = context.env.clock.wallMs();
  const rows = backups.map(({ id, timeMs, topics, records, bytes }) => [
    id,
    formatAge(Math.max(0, nowMs - timeMs)),
    topics.length,
    records,
    formatBytes(bytes),
  ]);
  await printResult(context, options, {
    json: backups,
    text:
      formatColumns(['BACKUP', 'AGE', 'TOPICS', 'OFFSETS', 'SIZE'], rows) +
      keysText(archive.store.keyIds ?? [], backups),
  });
  if (damage.length > 0) throw new CommandError(ExitCode.failure, damage.map(describe).join('; '));
  // A disk that is not mounted looks like this.
  if (backups.length === 0)
    throw new CommandError(
      ExitCode.failure,
      `${place} has no complete backup${topic === undefined ? '' : ` with topic ${topic}`}`,
    );
}

function keysText(keyIds: readonly string[], backups: readonly BackupSummary[]): string {
  const uses = backups.flatMap((each) =>
    (each.keyIds ?? keyIds).map((keyId) => ({ keyId, id: each.id })),
  );
  const users = Array.from(
    Map.groupBy(uses, ({ keyId }) => keyId),
    ([keyId, own]) => [keyId, `${counted(own.length, 'backup')}, up to ${own.at(-1)!.id}`] as const,
  );
  return formatKeyUses(keyIds, new Map(users));
}

/** `varve backup verify` */
export async function verify(
  place: string,
  options: VerifyOptions,
  context: CommandContext,
): Promise<void> {
  const deps = await open(place, options, context);
  const transfer = new Transfer(context.env, options.rate);
  const { ids, damage } = await whileReading(deps, async () => {
    const ids = await deps.archive.someIds(options.backup);
    const read = () => verifyBackups(deps.archive, ids, transfer, context.signal);
    return { ids, damage: await showing(transfer, context, read) };
  });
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
    `${counted(new Set(damage.map(({ file }) => file)).size, 'file')} cannot be used; ${rest}; make a new one with "varve backup create --full"`,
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
  const { keep, keepFor: keepMs = 0, dryRun: isDryRun = false } = options;
  if ((options.keep ?? options.keepFor) === undefined)
    throw new CommandError(
      ExitCode.usage,
      'say what stays: --keep N, --keep-for DURATION, or both',
    );
  const stays = keeping(keep, context.env.clock.wallMs() - keepMs);
  const pruned = await pruneBackups(await open(place, options, context), { stays, isDryRun });
  const { removed, kept, freedBytes, heldBy, lost } = pruned;
  const losses = lost.map(
    ({ topic, records }) => `no backup that stays has ${counted(records, 'record')} of ${topic}\n`,
  );
  const held = heldBy.map(
    (name) =>
      `more stays for a command that runs or was interrupted, so prune again later: ${printable(name)}\n`,
  );
  await printResult(context, options, {
    json: pruned,
    text: `${isDryRun ? 'would remove' : 'removed'} ${counted(removed.length, 'backup')} and ${formatBytes(freedBytes)}; the oldest that stays is ${kept[0]}\n${[...losses, ...held].join('')}`,
  });
}

/** On a terminal a warning takes the place of the line of progress. */
export const warningsTo =
  (errors: CommandContext['errors']) =>
  (text: string): void =>
    errors.tell(`${errors.isTerminal ? '\r\u001b[K' : ''}warning: ${printable(text)}\n`);

async function open(
  place: string,
  options: Options & { readonly backup?: string },
  context: CommandContext,
): Promise<LeaseDeps> {
  const { env, errors, signal, variables } = context;
  const { keyFile = variables['VARVE_BACKUP_KEY_FILE'] || undefined } = options;
  const warn = warningsTo(errors);
  const warnOfWait = (text: string): void => warn(`${text}; the command keeps trying`);
  let store = storeAt(place, { ...env, variables, signal, warn: warnOfWait });
  if (store === undefined)
    throw new CommandError(ExitCode.usage, `${place} must be a folder or s3://BUCKET/PREFIX`);
  if (keyFile !== undefined) {
    const text = fileText(await env.files.readFile(keyFile));
    const { EncryptedStore } = await import('../../../features/backup/encrypted-store.ts');
    store = await EncryptedStore.open(
      store,
      { file: keyFile, text },
      env.timers,
      options.backup !== undefined,
    );
  }
  return { archive: new Archive(store), env, signal, warn };
}

export async function withCluster(
  place: string,
  options: Options & ConnectionOptions,
  context: CommandContext,
  work: (deps: BackupDeps) => Promise<CommandResult>,
): Promise<void> {
  const { archive } = await open(place, options, context);
  await withoutArchive(options, context, (deps) => work({ ...deps, archive }));
}

export async function withoutArchive(
  options: Options & ConnectionOptions,
  context: CommandContext,
  work: (deps: Omit<BackupDeps, 'archive'>) => Promise<CommandResult>,
): Promise<void> {
  const { env, signal } = context;
  const warn = warningsTo(context.errors);
  const transfer = new Transfer(env, options.rate);
  await withClient(context, options, async (client) => {
    const deps = { cluster: new Cluster(client, env, signal, warn), transfer, warn };
    await printResult(context, options, await showing(transfer, context, () => work(deps)));
  });
}

export async function showing<T>(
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
