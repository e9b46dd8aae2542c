import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { until } from '../../support/cluster-processes.ts';
import { PAGES, PHONE, sendOrders, startScene, visit } from './scene.ts';
import { logIn, startSecured } from './secured.ts';

/**
 * `npx node test/conformance/console/screenshots.ts FOLDER`: each page in light, in dark and on a
 * phone, and with nodes down.
 */
const folder = process.argv[2];
if (folder === undefined) throw new Error('name the folder for the pictures');

await using scene = await startScene();
const { client, cluster } = scene;
const names = ['audit-log', 'customers', 'inventory', 'invoices', 'page-views', 'payments'];
await client.admin().createTopics(names.map((name) => ({ name, partitionCount: 3 })));

let isOver = false;
const billing = client.consumer({ group: 'billing', topics: ['orders'] });
const traffic = Promise.all([produce(), consume()]);
// The charts begin with the first visit.
await visit(scene, 'cluster', () => sleep(60_000));

const viewport = { width: 1200, height: 760 };
const looks = {
  light: { viewport },
  dark: { viewport, colorScheme: 'dark' },
  phone: PHONE,
} as const;
await shootAll(PAGES);
await shootAll({ message: PAGES['messages']! }, '.value button');
await shootAll({ reset: 'group?name=shipping' }, 'text=Reset offsets', 'text=Review');
await shootAll({ jump: 'topics' }, 'text=Go to');
isOver = true;
await billing.stop();
await traffic;
await client.admin().deleteTopic('invoices');
await cluster.node(3).kill();
await shootAll({ trouble: 'cluster' }, '[aria-label="Actions for broker 3"]');
await shootIncident('one-down');
await cluster.node(2).kill();
await shootIncident('two-down');

await using secured = await startSecured(scene.browser);
for (const [look, options] of Object.entries(looks)) {
  await secured.visit(
    'access',
    async (page) => {
      const shoot = () => sleep(700).then(() => page.screenshot());
      writeFileSync(join(folder, `${look}-login.png`), await shoot());
      await logIn(page, 'root');
      for (const tab of ['Users', 'Rights', 'Quotas', 'Explain']) {
        await page.locator('.tabs').getByText(tab).click();
        writeFileSync(join(folder, `${look}-${tab.toLowerCase()}.png`), await shoot());
      }
    },
    options,
  );
}

async function shootAll(
  pages: Readonly<Record<string, string>>,
  ...clicks: string[]
): Promise<void> {
  for (const [look, options] of Object.entries(looks)) {
    for (const [name, place] of Object.entries(pages)) {
      await visit(
        scene,
        place,
        async (page) => {
          await page.waitForSelector('tbody');
          for (const selector of clicks) await page.click(selector);
          await sleep(700);
          await page.screenshot({ path: join(folder!, `${look}-${name}.png`) });
        },
        options,
      );
    }
  }
}

/** Whole pages, when nothing loads any more: some show only an error. */
async function shootIncident(prefix: string): Promise<void> {
  for (const [name, place] of Object.entries(PAGES)) {
    const shoot = async (page: Page): Promise<void> => {
      await page.waitForSelector('h1');
      await until('the page has loaded', async () => (await page.locator('.late').count()) === 0);
      await sleep(700);
      await page.screenshot({ path: join(folder!, `${prefix}-${name}.png`), fullPage: true });
    };
    await visit(scene, place, shoot, looks.light);
  }
}

async function produce(): Promise<void> {
  for (let sent = 0; !isOver; await sleep(500)) {
    const count = Math.round(700 + 250 * Math.sin(Date.now() / 7000) + 200 * Math.random());
    await sendOrders(client, sent, sent + count);
    sent += count;
  }
}

async function consume(): Promise<void> {
  for await (const { offset } of billing) if (offset % 100 === 0) await sleep(70);
}
