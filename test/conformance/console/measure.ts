import { cpus } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { buildPackage } from '../../../bench/varve.ts';
import { TemporaryFolder } from '../../support/processes.ts';
import { PAGES, sendOrders, startScene, visit } from './scene.ts';

/**
 * Times the console of the built package, with 1,000 topics and a million messages in one of them.
 */
using folder = new TemporaryFolder();
await using scene = await startScene(join(buildPackage(folder.path), 'dist/cli/main.js'));
for (let made = 0; made < 1_000; made += 50) {
  const topics = Array.from({ length: 50 }, (_, at) => ({
    name: `topic-${made + at}`,
    partitionCount: 1,
  }));
  for (const { error } of await scene.client.admin().createTopics(topics)) if (error) throw error;
}
await sendOrders(scene.client, 0, 1_000_000);
// The new replicas settle first.
await sleep(10_000);

/** Ms from the start of the navigation until the page has rows. */
async function untilRows(page: Page): Promise<number> {
  const timeMs = await page.waitForFunction(
    () => document.querySelector('tbody, .progress') && performance.now(),
  );
  return Math.round((await timeMs.jsonValue())!);
}

/** Waits a while for idle processors: a new window keeps them busy, and so may other programs. */
async function settled(): Promise<boolean> {
  const idleMs = (): number =>
    cpus().reduce((sum, { times }) => sum + times.idle, 0) / cpus().length;
  for (let tries = 0; tries < 12; tries++) {
    const before = idleMs();
    await sleep(500);
    if (idleMs() - before > 300) return true;
  }
  return false;
}

async function measure(name: string, place: string): Promise<void> {
  const times: string[] = [];
  for (const { httpAddress } of scene.cluster.nodes.values()) {
    await using page = await scene.browser.newPage();
    const note = (await settled()) ? '' : ' (busy machine)';
    await page.goto(`http://${httpAddress}/#/${place}`, { waitUntil: 'commit' });
    times.push(`${await untilRows(page)} ms${note}`);
  }
  console.log(`${name}: ${times.join(', ')}`);
}

await measure('first visit after the start of each node', 'cluster');
for (const [name, place] of Object.entries(PAGES)) await measure(name, place);
await visit(scene, 'topic?name=orders&key=order-0', async (page) => {
  const progress = async () =>
    `${await untilRows(page)} ms, ${await page.textContent('.progress')}`;
  console.log(`search for the oldest key, first answer: ${await progress()}`);
  await page.waitForSelector('td.key');
  console.log(`found: ${await progress()}`);
});
