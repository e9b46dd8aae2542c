import { spawn } from 'node:child_process';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { JVM_FLAGS, javaClassPath } from '../disk/java-programs.ts';

/** Much more than any order takes. */
const ORDER_MS = 180_000;

/** One JVM that obeys the orders of `java/Clients.java`, one at a time. */
export function startJavaClients() {
  const classPath = javaClassPath(join(import.meta.dirname, 'java')).join(delimiter);
  const child = spawn('java', [...JVM_FLAGS, '-cp', classPath, 'Clients']);
  let log = '';
  child.stderr.on('data', (chunk) => (log = `${log}${chunk}`.slice(-3_000)));
  child.stdin.on('error', () => {});
  const replies = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    at:
      (server: string) =>
      async (verb: string, fields = {}) => {
        const order = JSON.stringify({ do: verb, server, ...fields });
        child.stdin.write(`${order}\n`);
        const patience = setTimeout(() => child.kill('SIGKILL'), ORDER_MS);
        const { done, value } = await replies.next();
        clearTimeout(patience);
        const { result, error } = done
          ? { error: `no reply; it logged:\n${log}` }
          : JSON.parse(value);
        if (error !== undefined) throw new Error(`${order}: ${error}`);
        return result;
      },
    [Symbol.dispose]: () => void child.kill('SIGKILL'),
  };
}
