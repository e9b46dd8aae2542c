import type { CreatedTopic, TopicSpec } from '../../client/main.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import type { KeyIndex } from '../keyed-topics.ts';
import type { KeyValues } from '../option-values.ts';

export interface TopicCreateOptions extends ConnectionOptions {
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly config?: KeyValues;
  readonly json?: boolean;
}

export interface KeyedCreateOptions extends TopicCreateOptions {
  readonly snapshots?: boolean;
}

export async function createTopic(
  name: string,
  options: TopicCreateOptions,
  context: CommandContext,
): Promise<void> {
  const { signal } = context;
  await withClient(context, options, async (client) => {
    const topic = await client.admin().createTopic({ name, ...specOf(options) }, { signal });
    await print(`created topic ${name}`, topic, options, context);
  });
}

/**
 * `varve events create` and `varve table create`. Like the client's calls, they accept such a topic
 * that exists.
 */
export async function createKeyedTopic(
  name: string,
  kind: KeyIndex,
  options: KeyedCreateOptions,
  context: CommandContext,
): Promise<void> {
  const { config, snapshots = false } = options;
  if ((config?.['key.index'] ?? kind) !== kind)
    throw new CommandError(ExitCode.usage, `this command sets key.index=${kind}; leave that out`);
  const spec = { ...specOf(options), signal: context.signal };
  await withClient(context, options, async (client) => {
    const topic = await (kind === 'events'
      ? client.admin().createEventStore(name, { ...spec, snapshots })
      : client.admin().createTable(name, spec));
    await print(`topic ${name} is ready`, topic, options, context);
  });
}

const specOf = ({
  partitions,
  replicationFactor,
  config = {},
}: TopicCreateOptions): Omit<TopicSpec, 'name'> => ({
  ...(partitions === undefined ? {} : { partitionCount: partitions }),
  ...(replicationFactor === undefined ? {} : { replicationFactor }),
  configs: config,
});

function print(
  text: string,
  { name, topicId, partitionCount, replicationFactor }: CreatedTopic,
  { json }: TopicCreateOptions,
  { output }: CommandContext,
): Promise<void> {
  if (json) return output.writeJson({ name, topicId, partitionCount, replicationFactor });
  return output.write(
    `${text} (partitions: ${partitionCount}, replication factor: ${replicationFactor})\n`,
  );
}
