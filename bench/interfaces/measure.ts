import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Child } from '../run/child.ts';
import { announced, type Workspace } from '../run/workspace.ts';
import type { Measures } from '../system.ts';
import { type Cost, type Interface, interfaceMeasurement } from './scenarios.ts';
import type { InterfaceJob } from './work.ts';

/** Where the files of a version of Varve are. */
export interface Files {
  module(name: string): string;
  script(path: string): URL;
}

interface Addresses {
  readonly grpc: string;
  readonly kafka: readonly string[];
  readonly httpApi: string;
}

/** Measures a work on a new node that has all its listeners. */
export const measureInterface =
  (workspace: Workspace, files: Files, through: Interface): NonNullable<Measures['interfaces']> =>
  async ({ work }, { warmupSeconds, seconds }) => {
    const deadlineMs = 3_000 * (warmupSeconds + seconds) + 180_000;
    const start = (name: string, ...args: string[]): Child =>
      workspace.startNode({ name, role: 'broker', args, deadlineMs });
    const ready = (server: Child): Promise<Addresses> => server.seek(announced<Addresses>('ready'));
    const folder = workspace.makeFolder('server');
    const commandFile = files.module('cli/main');
    const node = start(
      'varve start',
      ...[commandFile, 'start', '--data-dir', join(folder, 'data'), '--json'],
      ...['--grpc', '--http', '--kafka'].flatMap((listener) => [listener, '127.0.0.1:0']),
      ...['--set', 'http.api.listener=127.0.0.1:0'],
    );
    try {
      const { grpc, kafka, httpApi } = await ready(node);
      const bareFile = fileURLToPath(files.script('interfaces/bare-server.ts'));
      const server = through === 'bare-grpc' ? start('a bare server', bareFile) : node;
      const job: InterfaceJob = {
        ...{ through, work, warmupSeconds, seconds, folder, grpc, httpApi, commandFile },
        pid: server.pid,
        calls: (await ready(server)).grpc,
        kafka: kafka[0]!,
        clientFile: files.module('client/main'),
      };
      const load = files.script('interfaces/load.ts');
      const { costs } = await workspace.work<{ costs: Cost[] }>(load, job, deadlineMs);
      return interfaceMeasurement(costs);
    } finally {
      await node.stop();
      workspace.removeFolder(folder);
    }
  };
