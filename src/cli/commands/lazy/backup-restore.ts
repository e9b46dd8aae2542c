import { delay } from '../../../base/env/abortable.ts';
import { counted } from '../../../base/model/quantities.ts';
import { DamageError } from '../../../base/object-store/store.ts';
import type { BackupDeps } from '../../../features/backup/copies.ts';
import type { Manifest } from '../../../features/backup/manifest.ts';
import {
  type Plan,
  promoteFromStandby,
  type Restored,
  restoreBackup,
} from '../../../features/backup/restore.ts';
import { followBackups } from '../../../features/backup/standby/follow.ts';
import type { KeyValues } from '../../arguments/option-values.ts';
import type { ConnectionOptions } from '../../cluster/connection.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { formatBytes } from '../../output/progress.ts';
import { confirming } from '../../warnings/confirm.ts';
import { type Options, untilStopped, withCluster, withoutArchive } from './backup.ts';
import { planText } from './restore-plan-text.ts';

export interface RestoreOptions extends Options, ConnectionOptions {
  readonly follow?: boolean;
  readonly fromStandby?: boolean;
  readonly backup?: string;
  readonly topic?: string;
  readonly as?: string;
  readonly until?: number;
  readonly config?: KeyValues;
  readonly replicationFactor?: number;
  readonly recordsOnly?: boolean;
  readonly keepAccessMode?: boolean;
  readonly keepProgress?: boolean;
  readonly rewind?: boolean;
  readonly promote?: boolean;
  readonly strict?: boolean;
  readonly revive?: boolean;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

export const INTERRUPTED =
  'the topics that this restore has begun refuse all clients; run the same command again to complete them';

const REMINDER_MS = 3_600_000;

/** `varve backup restore` */
export async function restore(
  place: string | undefined,
  options: RestoreOptions,
  context: CommandContext,
): Promise<void> {
  checkFlags(options);
  if (place === undefined && !options.fromStandby)
    throw new CommandError(ExitCode.usage, "missing required argument 'SOURCE'");
  if (options.follow) return await follow(place!, options, context);
  const { topic, as, dryRun = false } = options;
  const wanted = {
    ...options,
    untilMs: options.until,
    isStrict: options.strict,
    configs: options.config,
    keepsAccessMode: options.keepAccessMode,
    keepsProgress: options.rewind ? false : options.keepProgress,
    promotes: options.promote,
    revives: options.revive,
    isDryRun: dryRun,
  };
  let leftOut: readonly string[] = [];
  const run = async (
    deps: Omit<BackupDeps, 'archive'>,
    start: (show: (plan: Plan) => Promise<void>) => Promise<Restored>,
  ) => {
    let hasBegun = false;
    const show = async (plan: Plan): Promise<void> => {
      hasBegun = !dryRun;
      if (context.errors.isTerminal) context.errors.tell('\r\u001b[K');
      if (!options.json) await context.output.write(planText(plan, context.env.clock.wallMs()));
    };
    const restored = await start(show).catch((error: unknown) => {
      if (hasBegun && context.signal.aborted) deps.warn(INTERRUPTED);
      return explainDamage(error);
    });
    const { manifest, topics, plan } = restored;
    leftOut = restored.leftOut;
    for (const text of leftOut) deps.warn(text);
    const { id, timeMs } = manifest;
    const copiedBytes = deps.transfer.doneBytes;
    const json = { id, timeMs, topics, copiedBytes, dryRun, plan, leftOut };
    if (dryRun) return { json, text: 'this was a dry run, and nothing is changed\n' };
    const what = topic === undefined ? 'the cluster' : `topic ${as ?? topic}`;
    const asOf = new Date(plan.asOfMs).toISOString();
    return {
      json,
      text: `${what} is ${plan.promotion ? 'promoted with' : 'restored from'} backup ${id}, as of ${asOf}: ${counted(topics.length, 'topic')}; this run copied ${formatBytes(copiedBytes)}\n`,
    };
  };
  await confirming(options, context, (force) =>
    options.fromStandby
      ? withoutArchive(options, context, (deps) =>
          run(deps, (show) => promoteFromStandby(deps, { ...wanted, force }, show)),
        )
      : withCluster(place!, options, context, (deps) =>
          run(deps, (show) => restoreBackup(deps, { ...wanted, force }, show)),
        ),
  );
  if (leftOut.length > 0)
    throw new CommandError(
      ExitCode.failure,
      `the restore is complete but for ${counted(leftOut.length, 'scheduled record')}, which the cluster has refused; schedule that work again`,
    );
}

function follow(place: string, options: RestoreOptions, context: CommandContext): Promise<void> {
  const { env, signal } = context;
  const applied = ({ id, timeMs }: Manifest, copiedBytes: number) => ({
    json: { id, timeMs, copiedBytes },
    text: `the standby has applied backup ${id}, and copied ${formatBytes(copiedBytes)}\n`,
  });
  return untilStopped(place, options, context, applied, async (deps, print) => {
    const outcome = await followBackups(deps, { ...options, configs: options.config }, print);
    // An exit would end the container, in which the promotion may still be running.
    while (outcome === 'promoted') {
      deps.warn(
        'this cluster is promoted or being promoted, so it follows no backups; stop this command',
      );
      await delay(REMINDER_MS, env.timers, signal);
    }
  });
}

function checkFlags(options: RestoreOptions): void {
  const { topic, as, until, strict, keepProgress, rewind, recordsOnly } = options;
  const usage = (text: string) => new CommandError(ExitCode.usage, text);
  if (topic === undefined && (as ?? until) !== undefined)
    throw usage('--as and --until need --topic; --backup takes a whole cluster to an earlier time');
  if (strict !== undefined && until === undefined)
    throw usage(`--${strict ? '' : 'no-'}strict needs --until`);
  if ((keepProgress || rewind) && (topic === undefined || (as ?? topic) !== topic || recordsOnly))
    throw usage(
      `--${rewind ? 'rewind' : 'keep-progress'} needs --topic, without --as and --records-only`,
    );
}

function explainDamage(error: unknown): never {
  if (!(error instanceof DamageError)) throw error;
  throw new CommandError(
    ExitCode.failure,
    `${error.message}, so the restore has stopped, and has opened no topic; "varve backup verify" shows which backups are whole`,
  );
}
