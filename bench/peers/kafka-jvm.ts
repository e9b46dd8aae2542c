import { execFileSync, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { copyFileSync, readdirSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { LoadJob } from '../load/job.ts';
import type { Child } from '../run/child.ts';
import type { Workspace } from '../run/workspace.ts';
import { UnavailableError } from '../system.ts';
import { digestOf, installOnce, requireProgram, runInstaller } from './install.ts';

const VERSION = '4.4.0';
const SOURCES = fileURLToPath(new URL('./kafka/', import.meta.url));

const JAVA = '25';

/** Kafka's codecs load native code, and it unmaps files by `Unsafe`. Java would warn of both. */
export const JVM_PERMISSIONS: readonly string[] = [
  '--enable-native-access=ALL-UNNAMED',
  '--sun-misc-unsafe-memory-access=allow',
];

/** `Load` is the bench's own, `Perf` Kafka's ProducerPerformance. */
export type JavaLoadName = 'Load' | 'Perf';

export interface JavaLoadOptions {
  /** The producer gets no settings for speed. */
  readonly hasDefaults: boolean;
  readonly groupProtocol: 'classic' | 'consumer';
}

export interface KafkaPrograms {
  /** Folders of jars and classes. */
  readonly classPath: readonly string[];
}

/** Gets Kafka's jars from Maven, once; returns their folder. */
export function installKafkaJars(): string {
  requireProgram('java', '-version');
  return installOnce(`kafka-${VERSION}`, (folder) => {
    requireProgram('mvn', '--version');
    copyFileSync(join(SOURCES, 'pom.xml'), join(folder, 'pom.xml'));
    const goal = ['dependency:copy-dependencies', `-DoutputDirectory=${folder}`];
    runInstaller({ file: 'mvn', args: ['--batch-mode', '--quiet', ...goal], cwd: folder });
  });
}

/**
 * Compiles the Java files of a folder against jars, once; returns the folder of the classes.
 *
 * @throws UnavailableError only for a missing compiler: a source that it refuses is a failure
 */
export function compileJava(from: string, jars: readonly string[]): string {
  const classPath = jars.join(delimiter);
  const key = hash('sha256', `${JAVA} ${classPath} ${digestOf(from)}`).slice(0, 12);
  return installOnce(`java-classes-${key}`, (folder) => {
    const release = ['--release', JAVA];
    if (spawnSync('javac', [...release, '-version']).status !== 0) {
      throw new UnavailableError(`there is no \`javac\` of Java ${JAVA} or later`);
    }
    const sources = readdirSync(from).filter((name) => name.endsWith('.java'));
    const args = [...release, '-cp', classPath, '-d', folder, ...sources];
    execFileSync('javac', args, { cwd: from, stdio: 'pipe' });
  });
}

/** Gets Kafka's jars and compiles the load programs, each once. */
export function installKafka(): KafkaPrograms {
  const jars = join(installKafkaJars(), '*');
  return { classPath: [jars, compileJava(SOURCES, [jars])] };
}

/** Starts main classes with the flags that Kafka's own scripts give the JVM. */
export class KafkaJvm {
  readonly #workspace: Workspace;
  readonly #programs: KafkaPrograms;

  constructor(workspace: Workspace, programs: KafkaPrograms) {
    this.#workspace = workspace;
    this.#programs = programs;
  }

  server(properties: string, deadlineMs: number): Child {
    return this.#start(['-Xms1g', '-Xmx1g'], ['kafka.Kafka', properties], deadlineMs);
  }

  tool(mainClass: string, args: readonly string[], deadlineMs: number): Child {
    return this.#start(['-Xmx512m'], [mainClass, ...args], deadlineMs);
  }

  load(mainClass: JavaLoadName, job: LoadJob & JavaLoadOptions, deadlineMs: number): Child {
    return this.#start(['-Xmx1g'], [mainClass, JSON.stringify(job)], deadlineMs);
  }

  #start(heap: readonly string[], main: readonly string[], deadlineMs: number): Child {
    return this.#workspace.start({
      name: main[0]!,
      file: 'java',
      args: [...heap, ...JVM_FLAGS, '-cp', this.#programs.classPath.join(delimiter), ...main],
      deadlineMs,
    });
  }
}

const JVM_FLAGS = [
  ...JVM_PERMISSIONS,
  '-server',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35',
  '-XX:+ExplicitGCInvokesConcurrent',
  '-Djava.awt.headless=true',
  `-Dlog4j2.configurationFile=${join(SOURCES, 'log4j2.properties')}`,
];
