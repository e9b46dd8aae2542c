import { spawn } from 'node:child_process';
import { type FileHandle, mkdir, open, readFile, rename } from 'node:fs/promises';
import { dirname } from 'node:path';
import { createInterface } from 'node:readline';
import type { NodeProcess } from '../command-context.ts';

/** A larger log is renamed to `….old` when a node starts, replacing the previous one. */
const MAX_LOG_BYTES = 16 * 1024 * 1024;

/**
 * Runs this very program with other arguments. It writes its log into the file itself, also after
 * we have ended.
 */
export async function spawnNode(args: readonly string[], logFile: string): Promise<NodeProcess> {
  const program = [...process.execArgv, process.argv[1]!, ...args];
  const log = await openLog(logFile);
  const child = spawn(process.execPath, program, { stdio: ['ignore', 'pipe', log.fd] });
  const ready = Promise.withResolvers<boolean>();
  const ended = Promise.withResolvers<number | string>();
  let consoleUrl: string | undefined;
  let httpApiUrl: string | undefined;
  createInterface({ input: child.stdout! }).on('line', (line) => {
    // Options of Node can make it print lines that are not JSON.
    consoleUrl ??= /"console":"([^"]+)"/.exec(line)?.[1];
    httpApiUrl ??= /"httpApi":"([^"]+)"/.exec(line)?.[1];
    ready.resolve(true);
  });
  const end = (how: number | string): void => {
    ready.resolve(false);
    ended.resolve(how);
  };
  let failure: string | undefined;
  child.on('error', (error) => {
    failure = error.message;
    end(1);
  });
  child.on('close', (code, signal) => end(code ?? signal ?? 1));
  await log.close();
  return {
    ready: ready.promise,
    get consoleUrl() {
      return consoleUrl;
    },
    get httpApiUrl() {
      return httpApiUrl;
    },
    ended: ended.promise,
    lastLine: async () =>
      failure ?? (await readFile(logFile, 'utf8')).trimEnd().split('\n').at(-1)!,
    stop: () => void child.kill('SIGTERM'),
  };
}

async function openLog(path: string): Promise<FileHandle> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  const log = await open(path, 'a', 0o600);
  if ((await log.stat()).size <= MAX_LOG_BYTES) return log;
  await log.close();
  await rename(path, `${path}.old`);
  return await open(path, 'a', 0o600);
}
