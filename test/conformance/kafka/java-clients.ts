import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { compileJava, installKafkaJars, JVM_PERMISSIONS } from '../../../bench/peers/kafka-jvm.ts';
import type { Client, Program } from './client.ts';

const sources = fileURLToPath(new URL('java/', import.meta.url));

/** One of our main classes beside the jars of Kafka that the bench installs. */
export async function javaProgram(mainClass: string): Promise<Program> {
  const jars = join(installKafkaJars(), '*');
  const classes = compileJava(sources, [jars]);
  const options = [...JVM_PERMISSIONS, '-Xmx512m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'];
  const logging = `-Dlog4j2.configurationFile=${sources}log4j2.properties`;
  const args = [...options, logging, '-cp', [jars, classes].join(delimiter)];
  return { file: 'java', args: [...args, mainClass], groupArgs: [...args, 'Group'] };
}

export const javaClients: Client = {
  name: 'Java 4.4',
  id: 'java',
  prepare: () => javaProgram('Clients'),
};

export const javaTools: Client = {
  name: "Kafka's tools",
  id: 'tools',
  async prepare() {
    const { groupArgs: _, ...program } = await javaProgram('Tools');
    return program;
  },
};
