import { type Command, InvalidArgumentError, Option } from 'commander';
import { byteUnits, parseQuantity } from '../../base/model/units.ts';
import { addAdminOptions, addNoun } from '../arguments/declare.ts';
import { addKeyValue, duration, someText, wholeNumber } from '../arguments/option-values.ts';
import { parseTime } from '../arguments/start-position.ts';
import type { CommandContext } from '../command-context.ts';

const PLACE_HELP = `
A destination is a folder or s3://BUCKET/PREFIX. S3 takes AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY,
and if needed AWS_SESSION_TOKEN, AWS_REGION and AWS_ENDPOINT_URL. In place of keys it takes
AWS_PROFILE, the role of a pod, or with AWS_EC2_METADATA_DISABLED=false that of the instance.
A backup has all records, and the hashes of passwords. Only --key-file encrypts it.`;

const RESTORE_HELP = `
The command prints its plan, and warns of each loss and repeat, before it changes anything.
Topics refuse all clients until they are whole. After an interruption, run the same command again.
Under its own name, a topic's groups and queues go on where they were, and its scheduled records come back.

Examples:
  varve backup restore /mnt/backups
  varve backup restore s3://backups/varve --topic orders --as orders-monday --until 2026-01-26T18:00:00Z`;

function rate(text: string): number {
  const bytes = parseQuantity(text.replace(/\/s$/, ''), byteUnits);
  if (bytes !== undefined && bytes > 0) return bytes;
  throw new InvalidArgumentError('it must be bytes a second, such as 50MiB');
}

/** A bare number would be milliseconds, and prune all but the newest backup. */
function age(text: string): number {
  if (/[a-z]/.test(text)) return duration(text);
  throw new InvalidArgumentError('it must have a unit, such as 30d or 12h');
}

function interval(text: string): number {
  const ms = /[a-z]/.test(text) ? duration(text) : 0;
  if (ms >= 1_000 && ms <= 86_400_000) return ms;
  throw new InvalidArgumentError('it must be from 1s to 1d, with its unit, such as 30s');
}

export function oneTopic(text: string, before: string | undefined): string {
  if (before === undefined) return someText(text);
  throw new InvalidArgumentError('give one topic, and run the command again for each other');
}

function addExcluded(text: string, before: readonly string[] = []): string[] {
  if (!text.startsWith('__')) return [...before, someText(text)];
  throw new InvalidArgumentError(
    'names that begin with __ belong to the brokers, and a restore needs those topics',
  );
}

function time(text: string): number {
  const parsed = parseTime(text);
  if (parsed !== undefined) return parsed.timestampMs;
  throw new InvalidArgumentError('it must be a time with its zone, such as 2026-01-31T12:00:00Z');
}

export const rateOption = (): Option<'--rate <BYTES>', undefined, undefined, number> =>
  new Option('--rate <BYTES>', 'most bytes a second, such as 50MiB').argParser(rate);

const keyFileOption = () =>
  new Option(
    '--key-file <FILE>',
    'the key of encrypted backups (or VARVE_BACKUP_KEY_FILE)',
  ).argParser(someText);

const load = () => import('./lazy/backup.ts');

export function addBackup(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'backup', 'back up a running cluster, and restore it or one topic');
  noun.addHelpText('after', PLACE_HELP);
  const create = noun
    .command('create')
    .description('copy what is new since the last backup; it goes on after an interruption')
    .argument('<DESTINATION>', 'a folder or s3://BUCKET/PREFIX', someText)
    .option('--full', 'copy everything again, and rely on no file of earlier backups')
    .addOption(
      new Option('--every <DURATION>', 'back up so often until stopped, such as 30s')
        .argParser(interval)
        .conflicts('full'),
    )
    .option('--exclude <TOPIC>', 'leave this topic out; may be repeated', addExcluded)
    .option('--yes', 'begin anew in a folder that has lost its backups')
    .addOption(rateOption())
    .addHelpText('after', PLACE_HELP);
  addAdminOptions(create)
    .addOption(keyFileOption())
    .action(async (place, options) => (await load()).create(place, options, context));

  noun
    .command('list')
    .description('list the complete backups, the oldest first')
    .argument('<DESTINATION>', 'a folder or s3://BUCKET/PREFIX', someText)
    .option('--topic <TOPIC>', 'only this topic, in the backups that have it', oneTopic)
    .option('--json', 'print JSON')
    .addOption(keyFileOption())
    .action(async (place, options) => (await load()).list(place, options, context));

  noun
    .command('verify')
    .description('read all files, and name those that are missing or damaged')
    .argument('<DESTINATION>', 'a folder or s3://BUCKET/PREFIX', someText)
    .option('--backup <ID>', 'only this backup', someText)
    .addOption(rateOption())
    .option('--json', 'print JSON')
    .addOption(keyFileOption())
    .action(async (place, options) => (await load()).verify(place, options, context));

  noun
    .command('prune')
    .description('remove old backups, and the files that no other needs; the newest always stays')
    .argument('<DESTINATION>', 'a folder or s3://BUCKET/PREFIX', someText)
    .option(
      '--keep <N>',
      'keep the newest N, and the newest N made without --every',
      wholeNumber(1),
    )
    .option('--keep-for <DURATION>', 'keep all that are younger, such as 30d', age)
    .option('--dry-run', 'only say what would be removed')
    .option('--json', 'print JSON')
    .addOption(keyFileOption())
    .action(async (place, options) => (await load()).prune(place, options, context));

  const restore = noun
    .command('restore')
    .description('fill an empty cluster, keep or promote a standby, or bring one topic back')
    .argument('[SOURCE]', 'a folder or s3://BUCKET/PREFIX', someText)
    .addOption(
      new Option(
        '--from-standby',
        'promote a standby with what it has, if the SOURCE is lost',
      ).conflicts(['follow', 'backup', 'topic']),
    )
    .addOption(
      new Option('--promote', 'open a standby to clients, for good').conflicts(['follow', 'topic']),
    )
    .addOption(
      new Option('--follow', 'keep the cluster as a standby until stopped').conflicts([
        'backup',
        'topic',
        'recordsOnly',
        'dryRun',
        'keepAccessMode',
        'revive',
      ]),
    )
    .option('--backup <ID>', 'which backup (default: the newest)', someText)
    .option('--topic <TOPIC>', 'only this topic; the cluster may be in use', oneTopic)
    .option('--as <NAME>', 'with --topic: its new name', someText)
    .option('--until <TIME>', 'with --topic: as it was at this time', time)
    .option('--strict', 'with --until: end each partition before its first later timestamp')
    .option('--no-strict', 'with --until: keep later timestamps that lie among earlier ones')
    .option('--keep-progress', 'with --topic: groups and queues stay where they are (the default)')
    .addOption(
      new Option('--rewind', 'with --topic: groups and queues go back to the backup').conflicts(
        'keepProgress',
      ),
    )
    .option('--config <KEY=VALUE>', 'a setting for the restored topics; repeatable', addKeyValue)
    .option(
      '--replication-factor <N>',
      'copies of each partition (default: as before)',
      wholeNumber(1),
    )
    .option('--records-only', 'no offsets of groups, and no scheduled records')
    .option('--revive', 'bring back the erased keys, users, rights and retentions of the backup')
    .option('--yes', 'confirm that a topic keeps fewer records or has more readers than it had')
    .option('--dry-run', 'only print the plan')
    .option('--keep-access-mode', 'do not switch on the access control that the original had')
    .addOption(rateOption())
    .addHelpText('after', RESTORE_HELP);
  addAdminOptions(restore)
    .addOption(keyFileOption())
    .action(async (place, options) =>
      (await import('./lazy/backup-restore.ts')).restore(place, options, context),
    );

  noun
    .command('keygen')
    .description('make a key for encrypted backups')
    .argument('<FILE>', 'a new file', someText)
    .action(async (file) => (await load()).keygen(file, context));
}
