// The command, the client and the embedded broker under every supported Node, and under an older
// one.
import { spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { app, check, installNode, run, work } from './workshop.mjs';

const NODES = ['26'];
const cli = 'node_modules/varve/dist/cli/main.js';

export default async function nodes() {
  const folder = app();
  await check('an older Node is told which one is needed', () => {
    const node = installNode('22');
    for (const load of ['import', 'require']) {
      for (const entry of ['varve', 'varve/client', 'varve/testing']) {
        const { stderr, status } = spawnSync(node, ['--eval', `${load}('${entry}')`], {
          cwd: folder,
          encoding: 'utf8',
        });
        if (status === 1 && stderr.includes('varve needs Node.js 26 or later')) continue;
        throw new Error(`${load} of ${entry} ended with ${status}: ${stderr}`);
      }
    }
  });
  for (const version of NODES) {
    let node;
    await check(`Node ${version} can be installed`, () => {
      node = installNode(version);
    });
    if (node !== undefined) await useNode(node, folder, join(work, `data${version}`));
  }
}

async function useNode(node, folder, dataDir) {
  const name = run(folder, node, ['--version']).trim();
  const varve = (args, input) => run(folder, node, [cli, ...args], input);

  await check(`${name}: the client and the embedded broker are imported and used`, () =>
    run(folder, node, ['use.mjs']),
  );
  await check(`${name}: import and require give the same classes`, () =>
    run(folder, node, ['one-copy.cjs']),
  );
  await check(`${name}: the command starts a broker, produces, restarts and consumes`, async () => {
    await withBroker(node, folder, dataDir, (address) => {
      varve(['topic', 'create', 't', '--partitions', '2', '--brokers', address]);
      varve(['produce', 't', '--brokers', address], 'one\ntwo\nthree\n');
    });
    let lines = [];
    await withBroker(node, folder, dataDir, (address) => {
      const flags = ['--from', 'earliest', '--until-end', '--brokers', address];
      const printed = varve(['consume', 't', ...flags]);
      lines = printed.trim().split('\n');
    });
    if (lines.sort().join() !== 'one,three,two') throw new Error(`consumed ${lines}`);
  });
  await check(`${name}: the console serves its page and reads messages`, () =>
    withBroker(node, folder, dataDir, (_, url) => useConsole(url)),
  );
}

/**
 * Starts the installed broker, calls `use` with its address, and stops it, whatever becomes of that
 * call: a child that lives on would keep this process.
 */
async function withBroker(node, folder, dataDir, use) {
  const args = [cli, 'start', '--data-dir', dataDir];
  const listeners = [
    '--grpc',
    '127.0.0.1:0',
    '--http',
    '127.0.0.1:0',
    '--kafka',
    '127.0.0.1:0',
    '--json',
  ];
  const child = spawn(node, [...args, ...listeners], {
    cwd: folder,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let log = '';
  child.stderr.on('data', (chunk) => {
    log += chunk;
  });
  const exited = new Promise((resolve) => child.once('exit', resolve));
  try {
    const ready = await readyEvent(child);
    await use(ready.grpc, ready.console);
    child.kill('SIGTERM');
    const code = await exited;
    if (code !== 0) throw new Error(`the broker ended with ${code}`);
  } catch (error) {
    error.message += `\nthe broker's log:\n${log}`;
    throw error;
  } finally {
    child.kill('SIGKILL');
  }
}

async function readyEvent(child) {
  for await (const line of createInterface({ input: child.stdout })) {
    const message = JSON.parse(line);
    if (message.event !== 'ready') continue;
    child.stdout.resume();
    return message;
  }
  throw new Error('the broker ended before it was ready');
}

/** The page, its files and the messages of `t` come from a package that has no bundler. */
async function useConsole(url) {
  const load = async (path, options) => {
    const response = await fetch(url + path, options);
    const text = await response.text();
    if (!response.ok) throw new Error(`${url}${path} answered ${response.status}: ${text}`);
    return text;
  };
  const files = (await load('')).match(/console\/[\w.]+/g);
  const texts = await Promise.all(files.map((path) => load(path)));
  if (!texts.join().includes('Create topic')) throw new Error(`the page is not in ${files}`);
  const page = await load('console/api/messages', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ topic: 't', order: 'newest' }),
  });
  if (JSON.parse(page).messages.length !== 3) throw new Error(`the console has read ${page}`);
}
