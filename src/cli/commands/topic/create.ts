import type { Command } from 'commander';
import type { Admin, CreatedTopic } from '../../../client/main.ts';
import { impactsOfCompression } from '../../../tools/operations/compression-impact.ts';
import { adviceOn } from '../../../tools/operations/topic-plan.ts';
import { addAdminAction, addAdminOptions, type OptionsOf } from '../../arguments/declare.ts';
import { addKeyValue, wholeNumber } from '../../arguments/option-values.ts';
import type { KeyIndex } from '../../cluster/keyed-topics.ts';
import { type CommandResult, withAdmin } from '../../cluster/with-admin.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { confirming } from '../../warnings/confirm.ts';
import { askingOf, warnOfImpact } from '../../warnings/warn-of-impact.ts';

const createCommand = (noun: Command, description: string, partitionsHelp: string) =>
  noun
    .command('create')
    .description(description)
    .argument('<NAME>')
    .option('--partitions <N>', partitionsHelp, wholeNumber(1))
    .option('--replication-factor <N>', "copies (default: the broker's)", wholeNumber(1, 32_767))
    .option('--config <KEY=VALUE>', 'a setting of the topic; may be repeated', addKeyValue)
    .option('--yes', 'make a store or table although a deleted one of its name can be undeleted');

type CreateOptions = OptionsOf<typeof createCommand>;

export function addCreate(noun: Command, context: CommandContext): void {
  const create = createCommand(
    noun,
    'make a topic',
    "number of partitions (default: the broker's)",
  );
  addAdminAction(create, context, async (admin, call, name, options) => {
    const topic = await confirming(options, context, (force) =>
      admin.createTopic({ name, ...specOf(options) }, { ...call, force }),
    );
    await warnOfSettings(admin, name, options, context);
    return resultOf(`created topic ${name}`, topic);
  });
}

/** `varve events create` and `varve table create`. */
export function addKeyedCreate(
  noun: Command,
  kind: KeyIndex,
  what: string,
  context: CommandContext,
): void {
  const create: Command<[string], CreateOptions & { snapshots?: true }> = createCommand(
    noun,
    `make a topic that ${what}, unless it exists`,
    'number of partitions, for good (default: 1)',
  );
  if (kind === 'events')
    create.option('--snapshots', 'also make the table in which entities keep their snapshots');
  addAdminOptions(create).action(async (name, options) => {
    const { config = {}, snapshots = false } = options;
    if ((config['key.index'] ?? kind) !== kind)
      throw new CommandError(ExitCode.usage, `this command sets key.index=${kind}; leave that out`);
    await withAdmin(context, options, async (admin, call) => {
      const spec = { ...specOf(options), ...call };
      const topic = await confirming(options, context, (force) =>
        kind === 'events'
          ? admin.createEventStore(name, { ...spec, snapshots, force })
          : admin.createTable(name, { ...spec, force }),
      );
      await warnOfSettings(admin, name, options, context);
      return resultOf(`topic ${name} is ready`, topic);
    });
  });
}

/** These warnings need no confirmation, so they can follow the creation. */
async function warnOfSettings(
  admin: Admin,
  name: string,
  { config = {} }: CreateOptions,
  context: CommandContext,
): Promise<void> {
  const asking = askingOf(admin, context);
  const impacts = [
    ...impactsOfCompression(name, config),
    ...(await adviceOn(asking, name, config)),
  ];
  await warnOfImpact(impacts, { yes: true }, context);
}

const specOf = ({ partitions, replicationFactor, config = {} }: CreateOptions) => ({
  ...(partitions === undefined ? {} : { partitionCount: partitions }),
  ...(replicationFactor === undefined ? {} : { replicationFactor }),
  configs: config,
});

function resultOf(text: string, topic: CreatedTopic): CommandResult {
  const { name, topicId, partitionCount, replicationFactor, differences } = topic;
  return {
    json: { name, topicId, partitionCount, replicationFactor, ...(differences && { differences }) },
    text: `${text} (partitions: ${partitionCount}, replication factor: ${replicationFactor})\n`,
  };
}
