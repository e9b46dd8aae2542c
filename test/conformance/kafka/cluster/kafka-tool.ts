import { delimiter } from 'node:path';
import { execute } from '../../command.ts';
import { JVM_FLAGS } from '../disk/java-programs.ts';
import { javaProgram } from '../java-clients.ts';

/** Main classes that the scripts of a Kafka start. */
export const TOOLS = {
  'kafka-acls': 'org.apache.kafka.tools.AclCommand',
  'kafka-configs': 'org.apache.kafka.tools.ConfigCommand',
  'kafka-console-consumer': 'org.apache.kafka.tools.consumer.ConsoleConsumer',
  'kafka-console-producer': 'org.apache.kafka.tools.ConsoleProducer',
  'kafka-console-share-consumer': 'org.apache.kafka.tools.consumer.ConsoleShareConsumer',
  'kafka-consumer-groups': 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
  'kafka-features': 'org.apache.kafka.tools.FeatureCommand',
  'kafka-log-dirs': 'org.apache.kafka.tools.LogDirsCommand',
  'kafka-reassign-partitions': 'org.apache.kafka.tools.reassign.ReassignPartitionsCommand',
  'kafka-share-groups': 'org.apache.kafka.tools.consumer.group.ShareGroupCommand',
  'kafka-topics': 'org.apache.kafka.tools.TopicCommand',
  'kafka-transactions': 'org.apache.kafka.tools.TransactionsCommand',
} as const;

/** Runs tools of Kafka against one server. */
export class KafkaTools {
  readonly #classPath: string;
  readonly #server: string;

  constructor(classPath: readonly string[], server: string) {
    this.#classPath = classPath.join(delimiter);
    this.#server = server;
  }

  /** What a tool prints; fails with all that it says if it fails. */
  run(tool: keyof typeof TOOLS, ...args: readonly string[]): Promise<string> {
    return this.pipe('', tool, ...args);
  }

  /** The same for a tool that reads its input. */
  pipe(input: string, tool: keyof typeof TOOLS, ...args: readonly string[]): Promise<string> {
    const where = ['--bootstrap-server', this.#server];
    return execute(
      'java',
      [...[...JVM_FLAGS, '-cp', this.#classPath, TOOLS[tool]], ...where, ...args],
      { input },
    );
  }
}

export interface Finished {
  readonly code: number;
  readonly output: string;
  readonly complaints: string;
}

/** Runs command lines of Kafka's tools against a server, all in one JVM. */
export async function transcript(server: string, lines: readonly string[]): Promise<Finished[]> {
  const commands = lines.map((line) => {
    const [tool, ...args] = line.split(' ');
    return [TOOLS[tool as keyof typeof TOOLS], '--bootstrap-server', server, ...args];
  });
  const { file, args } = await javaProgram('Transcript');
  return JSON.parse(await execute(file, args, { input: JSON.stringify(commands) }));
}
