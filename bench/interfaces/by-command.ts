import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import type { Item } from './inputs.ts';
import { keyedLine, type Pass, type Scene, type Works, writeLines } from './work.ts';

/** Each pass is one run of the command, with its start. */
export const byCommand: Works<'varve-command'> = {
  send: (scene) => produce(scene, scene.items, keyedLine, '--key-separator', '|'),
  'send-json': (scene) => produce(scene, scene.items, jsonLine, '--format', 'json'),
  schedule: (scene) =>
    produce(
      scene,
      scene.items.slice(0, 50_000),
      keyedLine,
      '--key-separator',
      '|',
      '--delay',
      '1d',
    ),
  start: (scene) => produce(scene, scene.items.slice(0, 1), ({ value }) => `${value}`),
  read: (scene) => () => consume(scene, '--until-end'),
  consume: (scene) => (group) =>
    consume(scene, '--group', group, '--max-records', `${scene.items.length}`),
};

const jsonLine = ({ key, json }: Item): string => JSON.stringify({ key, value: json });

function produce(
  scene: Scene,
  items: readonly Item[],
  lineOf: (item: Item) => string,
  ...args: string[]
): Pass {
  const file = writeLines(scene, items.map(lineOf));
  return async () => {
    await run(scene, 'produce', '--file', file, ...args);
    return items.length;
  };
}

async function consume(scene: Scene, ...args: string[]): Promise<number> {
  await run(scene, 'consume', ...args);
  return scene.items.length;
}

async function run(scene: Scene, command: string, ...args: string[]): Promise<void> {
  const { commandFile, topic, grpc, folder } = scene;
  const output = openSync(join(folder, 'output'), 'w');
  const child = spawn(process.execPath, [commandFile, command, topic, '--brokers', grpc, ...args], {
    stdio: ['ignore', output, 'inherit'],
  });
  closeSync(output);
  const [code] = await once(child, 'exit');
  if (code !== 0) throw new Error(`varve ${command} ended with ${code}`);
}
