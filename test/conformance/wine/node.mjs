import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { checkOrders, sendOrders } from './orders.mjs';

/** Starts a node, calls `use` with its address, and kills it. */
async function withNode(use) {
  const listeners = ['--grpc', '--http', '--kafka'].flatMap((flag) => [flag, '127.0.0.1:0']);
  const args = ['dist/cli/main.js', 'start', '--data-dir', 'node data', '--json', ...listeners];
  const node = spawn(process.execPath, args);
  const exited = once(node, 'exit');
  node.stderr.pipe(process.stderr);
  try {
    for await (const line of createInterface({ input: node.stdout })) {
      const { event, grpc } = JSON.parse(line);
      if (event === 'ready') return await use(grpc);
    }
    throw new Error('the node ended before it was ready');
  } finally {
    node.kill('SIGKILL');
    await exited;
  }
}

await withNode(sendOrders);
await withNode(checkOrders);
