import { restoreBackup } from '../../backup/restore.ts';
import { DamageError } from '../../backup/store.ts';
import { counted } from '../../model/quantities.ts';
import type { CommandContext } from '../command-context.ts';
import type { ConnectionOptions } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import type { KeyValues } from '../option-values.ts';
import { formatBytes } from '../progress.ts';
import { type Options, withCluster } from './backup.ts';

export interface RestoreOptions extends Options, ConnectionOptions {
  readonly backup?: string;
  readonly topic?: string;
  readonly as?: string;
  readonly until?: number;
  readonly config?: KeyValues;
  readonly replicationFactor?: number;
  readonly recordsOnly?: boolean;
  readonly keepAccessMode?: boolean;
}

const INTERRUPTED =
  'the topics that this restore has begun refuse all clients; run the same command again to complete them';

/** `varve backup restore` */
export function restore(
  place: string,
  options: RestoreOptions,
  context: CommandContext,
): Promise<void> {
  const { topic, as, until: untilMs, config: configs, keepAccessMode: keepsAccessMode } = options;
  if (topic === undefined && (as ?? untilMs) !== undefined)
    throw new CommandError(ExitCode.usage, '--as and --until need --topic');
  return withCluster(place, options, context, async (parts) => {
    const wanted = { ...options, untilMs, configs, keepsAccessMode };
    const { manifest, topics } = await restoreBackup(parts, wanted).catch((error: unknown) => {
      if (context.signal.aborted) parts.warn(INTERRUPTED);
      return explainDamage(error);
    });
    const { id, timeMs } = manifest;
    const copiedBytes = parts.transfer.doneBytes;
    const what = topic === undefined ? 'the cluster' : `topic ${as ?? topic}`;
    if (topic === undefined)
      parts.warn(`this is a new cluster, so its backups need another destination than ${place}`);
    const asOf = new Date(Math.min(timeMs, untilMs ?? timeMs)).toISOString();
    return {
      json: { id, timeMs, topics, copiedBytes },
      text: `${what} is restored from backup ${id}, as of ${asOf}: ${counted(topics.length, 'topic')}; this run copied ${formatBytes(copiedBytes)}\n`,
    };
  });
}

function explainDamage(error: unknown): never {
  if (!(error instanceof DamageError)) throw error;
  throw new CommandError(
    ExitCode.failure,
    `${error.message}, so the restore has stopped, and has opened no topic; "varve backup verify" shows which backups are whole`,
  );
}
