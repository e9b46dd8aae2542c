import { Workspace } from '../../../../bench/run/workspace.ts';
import { ClusterProcesses, LONG_SESSIONS } from '../../../support/cluster-processes.ts';
import { startJavaClients } from './java-clients.ts';

/** A Kafka, a Varve with these nodes, and Java's clients for both. */
export async function startWorld(ids: readonly number[], startKafka) {
  await using stack = new AsyncDisposableStack();
  const java = stack.use(startJavaClients());
  const workspace = stack.adopt(new Workspace(), (each) => each.close());
  const kafka = await startKafka(workspace);
  const varve = stack.use(await ClusterProcesses.started(ids, ...LONG_SESSIONS));
  const nodes = [...varve.nodes.values()];
  const owned = stack.move();
  return {
    workspace,
    kafka,
    varve,
    onKafka: java.at(kafka.address),
    onVarve: java.at(nodes.map(({ kafkaAddress }) => kafkaAddress).join()),
    /** Arguments of the command. */
    from: ['--bootstrap-server', kafka.address],
    to: ['--brokers', nodes.map(({ address }) => address).join()],
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
