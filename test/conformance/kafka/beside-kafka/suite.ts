import { Workspace } from '../../../../bench/run/workspace.ts';
import type { Client } from '../../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS } from '../../../support/cluster-processes.ts';
import type { Suite } from '../../check.ts';
import { javaClassPath } from '../disk/java-programs.ts';
import { startKafka } from '../server.ts';
import { mirrorChecks } from './mirror-checks.ts';
import { toolChecks } from './tool-checks.ts';

export interface Prepared extends AsyncDisposable {
  readonly workspace: Workspace;
  readonly classPath: readonly string[];
  /** `host:port` of an Apache Kafka of one node. */
  readonly kafka: string;
  /** `host:port` of one of three nodes, for Kafka clients. */
  readonly varve: string;
  /** Of those nodes. */
  readonly client: Client;
}

async function prepare(): Promise<Prepared> {
  const classPath = javaClassPath();
  await using stack = new AsyncDisposableStack();
  const workspace = stack.adopt(new Workspace(), (each) => each.close());
  const { address: kafka } = await startKafka(workspace);
  const cluster = stack.use(await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS));
  const client = stack.use(await cluster.connect());
  const owned = stack.move();
  return {
    workspace,
    classPath,
    kafka,
    varve: cluster.node(1).kafkaAddress,
    client,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** What takes an Apache Kafka and a Varve at the same time. */
export const besideKafkaSuite: Suite<Prepared> = {
  name: 'beside Apache Kafka',
  prepare,
  checks: { ...toolChecks, ...mirrorChecks },
};
