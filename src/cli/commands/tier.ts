import type { Command } from 'commander';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import { printable } from '../../base/model/printable.ts';
import { counted, sizeText, utcText } from '../../base/model/quantities.ts';
import type { Admin, DamagedObject, TierStatus } from '../../client/main.ts';
import { ADOPTION } from '../../tools/operations/tier-impact.ts';
import { addAdminAction, addAdminOptions, addNoun } from '../arguments/declare.ts';
import { addKeyValue, someText, wholeNumber } from '../arguments/option-values.ts';
import { withClient } from '../cluster/connection.ts';
import { printResult } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatColumns } from '../output/columns.ts';
import { formatKeyUses } from '../output/key-uses.ts';
import { successes, throwIfAnyFailed } from '../output/outcomes.ts';
import { warnOfImpact } from '../warnings/warn-of-impact.ts';
import { oneTopic, rateOption } from './backup.ts';

const HEAD = [
  'TOPIC',
  'PARTITION',
  'LOCAL',
  'REMOTE',
  'BACKLOG',
  'FIRST-OFFSET',
  'EVICTED-TO',
  'UPLOADED-TO',
  'ERASING-SINCE',
];

export function addTier(program: Command, context: CommandContext): void {
  const { signal } = context;
  const noun = addNoun(program, 'tier', 'look after the old records in the bucket');

  /** Fails for a name that no topic has. */
  async function partitionsOf(admin: Admin, names: readonly string[]): Promise<TopicPartition[]> {
    if (names.length === 0) return [];
    const topics = await admin.describeTopics(names, { signal });
    throwIfAnyFailed(topics, context.errors);
    return successes(topics).flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition }) => ({ topic, partition })),
    );
  }

  const status = noun
    .command('status')
    .description('show what has moved to the bucket, and fail if brokers have a problem there')
    .argument('[TOPIC...]');
  addAdminOptions(status).action((topics, options) =>
    withClient(context, options, async (client) => {
      const admin = client.admin();
      await partitionsOf(admin, topics);
      const found = await admin.describeTiers({ topics, signal });
      await printResult(context, options, { json: found, text: statusText(found) });
      if (found.problems.length > 0)
        throw new CommandError(
          ExitCode.failure,
          `tiered storage has ${counted(found.problems.length, 'problem')}`,
        );
    }),
  );

  const verify = noun
    .command('verify')
    .description('read all objects in the bucket, and name those that are missing or damaged')
    .argument('[TOPIC...]')
    .option('--quick', 'read only the index of each object');
  addAdminOptions(verify).action((names, options) =>
    withClient(context, options, async (client) => {
      const admin = client.admin();
      const tiers = await admin.describeTiers({ topics: names, signal });
      // With a wrong URL or key, all objects seem to be missing.
      for (const problem of tiers.problems) context.errors.tell(`warning: ${printable(problem)}\n`);
      const topics =
        names.length > 0 ? names : [...new Set(tiers.partitions.map(({ topic }) => topic))];
      const partitions = await partitionsOf(admin, topics);
      const damaged: (DamagedObject & TopicPartition)[] = [];
      let bytes = 0;
      const topicsByKey = new Map<string, Set<string>>();
      for (const partition of partitions) {
        const found = await admin.verifyTier(partition, { signal, quick: options.quick ?? false });
        for (const each of found.damaged) damaged.push({ ...partition, ...each });
        bytes += found.bytes;
        for (const { id, isNeeded } of found.keys ?? []) {
          const own = topicsByKey.get(id) ?? new Set();
          topicsByKey.set(id, isNeeded ? own.add(partition.topic) : own);
        }
      }
      const lines = damaged.map(
        (each) =>
          `${partitionName(each)}, offsets ${each.fromOffset} to ${each.endOffset - 1}: ${each.name} ${each.problem}\n`,
      );
      const text = `${lines.join('')}${sizeText(bytes)} of ${counted(partitions.length, 'partition')} are ${options.quick ? 'there' : 'whole'}\n`;
      const keys = Array.from(topicsByKey, ([id, own]) => ({ id, topics: [...own] }));
      await printResult(context, options, {
        json: { bytes, damaged, keys },
        text: text + keysText(keys),
      });
      if (damaged.length > 0)
        throw new CommandError(
          ExitCode.failure,
          `${counted(damaged.length, 'object')} cannot be read; put back an earlier version or a copy, or restore the topic from a backup`,
        );
    }),
  );

  const adopt = noun
    .command('adopt')
    .description('make a recovered or moved cluster the owner of the bucket')
    .option('--force', 'also if its owner seems to be running, or this cluster has never used it')
    .option('--yes', 'do not ask after the warning');
  addAdminAction(adopt, context, async (admin, _, options) => {
    const warned = await warnOfImpact([ADOPTION], options, context);
    const adopted = await admin.adoptBucket({ signal, force: options.force ?? false });
    const text = adopted
      ? 'this cluster owns the bucket now\n'
      : 'no other cluster owns the bucket, so nothing was changed\n';
    return { json: { adopted, ...warned }, text };
  });

  addRestore(noun, context);
}

function addRestore(noun: Command, context: CommandContext): void {
  const restore = noun
    .command('restore')
    .description(
      "bring back the uploaded records from a lost cluster's bucket, which it only reads",
    )
    .argument('<SOURCE>', "the old cluster's remote.storage.url", someText)
    .option('--topic <TOPIC>', 'only the topic of this name or id', oneTopic)
    .option('--as <NAME>', 'with --topic: its new name', someText)
    .option(
      '--partitions <N>',
      'with --topic: how many it had, if the bucket does not say',
      wholeNumber(1, 100_000),
    )
    .option('--config <KEY=VALUE>', 'a setting for the restored topics; repeatable', addKeyValue)
    .option(
      '--replication-factor <N>',
      'copies of each partition (default: as before)',
      wholeNumber(1),
    )
    .option('--records-only', 'groups do not keep their offsets in a deleted copy of the topic')
    .option('--skip-lost', 'leave gaps for missing or damaged objects')
    .option('--key-file <FILE>', "the old cluster's remote.storage.key.file", someText)
    .option('--revive', 'bring back keys that this cluster has erased in a copy of the topic')
    .option('--yes', 'confirm that a topic keeps fewer records or has more readers than it had')
    .option('--dry-run', 'only print the plan')
    .addOption(rateOption());
  addAdminOptions(restore).action(async (place, options) =>
    (await import('./lazy/tier-restore.ts')).restore(place, options, context),
  );
}

function keysText(keys: readonly { id: string; topics: string[] }[]): string {
  const needed = keys.filter(({ topics }) => topics.length > 0);
  return formatKeyUses(
    keys.map(({ id }) => id),
    new Map(needed.map(({ id, topics }) => [id, nameList(topics)])),
  );
}

function statusText({ hasUrl, urls, partitions, purgedTopics, problems }: TierStatus): string {
  const rows = partitions.map((each) => [
    each.topic,
    each.partition,
    ...[each.localBytes, each.remoteBytes, each.backlogBytes].map(sizeText),
    each.logStartOffset,
    each.evictedTo,
    each.uploadedTo,
    each.erasureSinceMs === 0 ? '-' : utcText(each.erasureSinceMs),
  ]);
  const owner = rows.length > 0 && problems.length === 0 ? ', owned by this cluster' : '';
  return [
    hasUrl
      ? `bucket ${printable(urls.join(', ') || '(hidden)')}${owner}\n`
      : 'no node has remote.storage.url, so nothing moves\n',
    rows.length === 0
      ? 'found no topic with remote.storage.enable=true\n'
      : formatColumns(HEAD, rows),
    purgedTopics === 0
      ? ''
      : `the objects of ${counted(purgedTopics, 'purged topic')} wait for the delete delay\n`,
    ...problems.map((problem) => `${printable(problem)}\n`),
  ].join('');
}
