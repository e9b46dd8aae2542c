import { fileURLToPath } from 'node:url';
import { compileJava, installKafka, JVM_PERMISSIONS } from '../../../../bench/peers/kafka-jvm.ts';
import { UnavailableError } from '../../../../bench/system.ts';
import { MissingToolchainError } from '../../check.ts';

const SOURCES = fileURLToPath(new URL('java/', import.meta.url));

/**
 * Folders of Kafka's jars, and of the programs in a folder that use them, compiled once.
 *
 * @throws MissingToolchainError if this machine cannot have them
 */
export function javaClassPath(from: string = SOURCES): readonly string[] {
  try {
    const { classPath } = installKafka();
    return [...classPath, compileJava(from, [classPath[0]!])];
  } catch (error) {
    if (error instanceof UnavailableError) throw new MissingToolchainError(error.message);
    throw error;
  }
}

/** What a short-lived JVM is told: its start counts for more than its speed. */
export const JVM_FLAGS: readonly string[] = [
  ...JVM_PERMISSIONS,
  '-Xmx512m',
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  `-Dlog4j2.configurationFile=${fileURLToPath(
    new URL('../../../../bench/peers/kafka/log4j2.properties', import.meta.url),
  )}`,
];
