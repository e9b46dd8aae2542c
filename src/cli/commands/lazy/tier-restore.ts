import { resolve } from 'node:path';
import { fileText } from '../../../base/config/file-text.ts';
import { counted } from '../../../base/model/quantities.ts';
import { openRemoteStore } from '../../../base/object-store/open-store.ts';
import { DamageError, type Store } from '../../../base/object-store/store.ts';
import { restoreBucket } from '../../../features/backup/bucket/restore-bucket.ts';
import { Cluster } from '../../../features/backup/cluster.ts';
import type { Plan } from '../../../features/backup/restore.ts';
import { Transfer } from '../../../features/backup/transfer.ts';
import { withClient } from '../../cluster/connection.ts';
import { printResult } from '../../cluster/with-admin.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { formatBytes } from '../../output/progress.ts';
import { confirming } from '../../warnings/confirm.ts';
import { showing, warningsTo } from './backup.ts';
import { INTERRUPTED, type RestoreOptions } from './backup-restore.ts';
import { planText } from './restore-plan-text.ts';

export interface TierRestoreOptions extends RestoreOptions {
  readonly partitions?: number;
  readonly skipLost?: boolean;
}

/** `varve tier restore` */
export async function restore(
  place: string,
  options: TierRestoreOptions,
  context: CommandContext,
): Promise<void> {
  const { env, signal, errors, output } = context;
  const { topic, as, partitions, dryRun = false } = options;
  if (topic === undefined && (as ?? partitions) !== undefined)
    throw new CommandError(ExitCode.usage, '--as and --partitions need --topic');
  const wanted = {
    ...options,
    configs: options.config,
    partitionCount: partitions,
    skipsLost: options.skipLost,
    revives: options.revive,
    isDryRun: dryRun,
  };
  const store = await open(place, options, context);
  const warn = warningsTo(errors);
  const transfer = new Transfer(env, options.rate);
  let hasBegun = false;
  const show = async (plan: Plan): Promise<void> => {
    hasBegun = !dryRun;
    if (errors.isTerminal) errors.tell('\r\u001b[K');
    if (!options.json)
      await output.write(planText(plan, env.clock.wallMs(), `bucket ${place}, last written`));
  };
  await withClient(context, options, async (client) => {
    const deps = { cluster: new Cluster(client, env, signal, warn), store, transfer, warn };
    const plan = await confirming(options, context, (force) =>
      showing(transfer, context, () => restoreBucket(deps, { ...wanted, force }, show)),
    ).catch((error: unknown) => {
      if (hasBegun) warn(INTERRUPTED);
      return explainDamage(error);
    });
    const topics = dryRun ? [] : plan.topics.map(({ name }) => name);
    const copiedBytes = transfer.doneBytes;
    await printResult(context, options, {
      json: { topics, copiedBytes, dryRun, plan },
      text: dryRun
        ? 'this was a dry run, and nothing is changed\n'
        : `restored ${counted(topics.length, 'topic')} from the bucket; this run copied ${formatBytes(copiedBytes)}\n`,
    });
  });
}

async function open(
  place: string,
  { keyFile: file }: TierRestoreOptions,
  { env, variables, signal }: CommandContext,
): Promise<Store> {
  const key =
    file === undefined ? undefined : { file, text: fileText(await env.files.readFile(file)) };
  const location = place.includes('://') ? place : resolve(place);
  return await openRemoteStore({ location, key }, { ...env, variables, signal });
}

function explainDamage(error: unknown): never {
  if (!(error instanceof DamageError)) throw error;
  throw new CommandError(
    ExitCode.failure,
    `${error.message}; put back an earlier version or a copy, or add --skip-lost to restore all other records`,
  );
}
