import { isatty } from 'node:tty';
import { nodeEnv } from '../base/env/node-env.ts';
import type { CommandContext } from './command-context.ts';
import { Output } from './output/output.ts';
import { tuneHeap } from './process/heap-tuning.ts';
import { watchHangups, watchInterrupts, watchParent } from './process/interrupts.ts';
import { runCommandLine } from './run.ts';

/** Runs the command line of this process; its exit code is set when the promise resolves. */
export async function runProcess(): Promise<void> {
  const env = nodeEnv();
  let heapLimitBytes = Infinity;
  tuneHeap(env.timers, () => heapLimitBytes);
  const context: CommandContext = {
    // Opened lazily: an open stream keeps the process alive.
    get input() {
      return process.stdin;
    },
    output: new Output(process.stdout),
    errors: new Output(process.stderr),
    variables: process.env,
    env,
    signal: watchInterrupts(process, env.clock, (exitCode) => process.exit(exitCode)),
    onHangup: (reload) => {
      const hasTerminal = () => [0, 1, 2].some((stream) => isatty(stream));
      watchHangups(process, hasTerminal, { reload, end: terminate });
    },
    connect: async (options) => {
      const { connect } = await import('../client/main.ts');
      return await connect(options);
    },
    http: async (request) => {
      const { nodeHttp } = await import('../base/env/http-request.ts');
      return await nodeHttp(request);
    },
    startServer: async (options) => {
      const { processMemory, unseenHeapLimit } = await import('../server/process-memory.ts');
      const { guardAgainstGarbage } = await import('./process/garbage-guard.ts');
      guardAgainstGarbage(env.timers, (await processMemory()).realBytes);
      heapLimitBytes = await unseenHeapLimit();
      const { startServer } = await import('../server/main.ts');
      return await startServer(options);
    },
    spawnNode: async (args, logFile) => {
      const { spawnNode } = await import('./process/spawn-node.ts');
      return spawnNode(args, logFile);
    },
  };
  if (process.env['npm_lifecycle_event'] !== undefined) {
    watchParent(() => process.ppid, env.timers, terminate);
  }
  // Neither the timers of `env` nor a promise keep a process, so one that waits for a broker to
  // come back would just end, with exit code 0. An open port does.
  const { port1 } = new MessageChannel();
  port1.ref();
  process.exitCode = await runCommandLine(process.argv.slice(2), context);
  port1.close();
}

/** Behaves like a SIGTERM from outside. */
const terminate = (): void => void process.emit('SIGTERM', 'SIGTERM');
