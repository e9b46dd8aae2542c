import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { until } from '../../support/cluster-processes.ts';
import { freePort } from '../../support/ports.ts';
import { card, choose, click, confirm, fill, row, see } from './gestures.ts';
import { PHONE, type Scene, visit } from './scene.ts';

const DESKTOP = { width: 1280, height: 800 };
const HOUR_MS = 3_600_000;

/**
 * A worker posts to the endpoints of customers, which fail. The operator has only the console. With
 * `VARVE_SCREENSHOTS=FOLDER` each step leaves pictures in light, in dark and on a phone.
 */
export async function mendWebhook(scene: Scene): Promise<void> {
  const statuses: Record<string, number> = {
    acme: 503,
    globex: 503,
    initech: 410,
    hooli: 401,
    umbrella: 401,
  };
  const delivered: string[] = [];
  await using endpoints = createServer(({ url }, response) => {
    const customer = url!.slice(1);
    const status = statuses[customer] ?? 200;
    if (status === 200) delivered.push(customer);
    response.writeHead(status, { connection: 'close' }).end();
  });
  const port = await freePort();
  await once(endpoints.listen(port, '127.0.0.1'), 'listening');

  const { client } = scene;
  const admin = client.admin();
  await admin.createTopic({ name: 'hooks', partitionCount: 1 });
  await admin.createQueue('webhooks', {
    topics: ['hooks'],
    backoff: { firstMs: HOUR_MS, maxMs: HOUR_MS },
  });
  await using producer = client.producer({ key: 'string', value: 'json' });
  const send = (key: string, at: number) =>
    producer.send({
      topic: 'hooks',
      key,
      value: { event: 'invoice.paid', invoice: 1041 + at },
      headers: { source: 'billing' },
    });
  for (const [at, customer] of Object.keys(statuses).entries()) await send(customer, at);
  await using worker = client.queue('webhooks', { key: 'string', value: 'json' });
  const working = worker.run({ onError() {} }, async (job) => {
    const { status, statusText } = await fetch(`http://127.0.0.1:${port}/${job.key}`, {
      method: 'POST',
      body: JSON.stringify(job.value),
    });
    const error = new Error(`POST /${job.key} answered ${status} ${statusText}`);
    if (status === 401) await job.reject(error);
    else if (status !== 200) throw error;
  });
  const arrives = (...customers: string[]) =>
    until(`${customers} get their hooks`, async () => `${delivered}` === `${customers}`);

  const operate = async (page: Page): Promise<void> => {
    const shoot = photographer(page);
    const open = (name: string) => page.locator('.tabs').getByRole('link', { name }).click();
    const [jobs, letters] = [card(page, 'Retrying jobs'), card(page, 'Dead letters')];
    await see(row(page, 'webhooks').locator('.badge.warn'), /^3$/);
    await see(row(page, 'webhooks').locator('.badge.bad'), /^2$/);
    await shoot('queues');

    await page.getByRole('link', { name: 'webhooks' }).click();
    await see(row(jobs, 'acme'), 'POST /acme answered 503 Service Unavailable');
    await see(row(jobs, 'acme'), /^in \d+ min$/);
    await shoot('retrying');
    await row(jobs, 'initech').locator('.job button').click();
    await see(card(page, 'Last error'), '410 Gone');
    await see(card(page, 'Last error'), /at .*webhook\.ts:\d+/);
    await see(card(page, 'Value'), '1043');
    await shoot('job');
    await click(page, 'Close');

    await producer.schedule({ topic: 'hooks', id: 'nightly', cron: '30 2 1 1 *' });
    await open('Activity');
    await see(row(card(page, 'Schedules'), 'nightly'), 'none found');
    await see(row(card(page, 'Recent jobs'), 'hooli'), /^Dead$/);
    await see(row(card(page, 'Recent jobs'), 'acme'), /^Retrying$/);
    await shoot('activity');
    await producer.cancel({ topic: 'hooks', id: 'nightly' });

    await click(page, 'Pause');
    await confirm(page, 'Paused webhooks');
    await see(page.locator('.title'), 'Paused');
    await send('stark', 5);
    await open('Waiting');
    await see(card(page, 'Waiting jobs'), 'stark');
    await see(page.locator('.stats div', { hasText: 'Waiting' }), /^1$/);
    await shoot('paused');
    await page.locator('.above').click();
    await see(row(page, 'webhooks'), 'Paused');
    await see(row(page, 'webhooks'), /^1$/);
    await shoot('queues-paused');

    await page.getByRole('link', { name: 'webhooks' }).click();
    await choose(page, 'job hooks/0/2', 'Drop job');
    await see(page.getByRole('dialog'), '410 Gone');
    assert.ok(await page.getByRole('button', { name: 'Confirm' }).isDisabled());
    await fill(page, 'Type drop to confirm', 'drop');
    await shoot('drop');
    await confirm(page, 'Dropped job hooks/0/2');
    await row(jobs, 'initech').waitFor({ state: 'detached' });

    // The endpoints come back, and should not be overrun.
    for (const customer of ['acme', 'globex', 'hooli']) statuses[customer] = 200;
    await open('Settings');
    await choose(page, 'rate', 'Change rate');
    await fill(page, 'Jobs', '20');
    await click(page, 'Review');
    await confirm(page, 'Changed webhooks');
    await see(row(page, '20 per second'), 'override');
    await choose(page, 'priorities', 'Change priorities');
    await fill(page, 'hooks', '3');
    await click(page, 'Review');
    await click(page, 'Confirm');
    await see(card(page, 'Settings'), 'hooks: 3');
    await shoot('settings');
    assert.deepEqual(delivered, []);
    await click(page, 'Resume');
    await confirm(page, 'Resumed webhooks');
    await arrives('stark');

    await open('Retrying');
    await choose(page, 'job hooks/0/1', 'Retry now');
    await confirm(page, 'Job hooks/0/1 is due now');
    await arrives('stark', 'globex');
    await click(page, 'Retry all now');
    await confirm(page, 'Ended the back-off of 1 job');
    await arrives('stark', 'globex', 'acme');
    await see(jobs, 'No job waits for a retry');

    await open('Dead letters');
    await see(row(letters, 'hooli'), '401 Unauthorized');
    await row(letters, 'hooli').locator('.job button').click();
    await see(card(page, 'Last error'), /at .*webhook\.ts:\d+/);
    await shoot('dead-letter');
    await click(page, 'Close');
    await page.getByLabel('Choose hooks/0/3').check();
    await shoot('dead-letters');
    await click(page, 'Redrive 1 chosen');
    await confirm(page, 'Gave 1 dead letter back');
    await arrives('stark', 'globex', 'acme', 'hooli');
    await row(letters, 'hooli').waitFor({ state: 'detached' });
    await see(letters, 'POST /umbrella');
    await click(page, 'Discard all');
    await fill(page, 'Type discard to confirm', 'discard');
    await confirm(page, 'Discarded 1 dead letter');
    await see(letters, 'no dead letters');

    await open('Workers');
    await see(card(page, 'Workers'), '127.0.0.1');
    await shoot('mended');

    // One customer floods the queue.
    await open('Settings');
    await choose(page, 'perKey', 'Change perKey');
    await fill(page, 'Jobs', '1');
    await fill(page, 'In this time', '1h');
    await click(page, 'Review');
    await click(page, 'Confirm');
    await see(card(page, 'Settings'), '1 per hour');
    for (let at = 0; at < 8; at++) await send('wayne', at);
    await open('Waiting');
    await see(row(card(page, 'Largest backlogs'), 'wayne'), /^7$/);
    await shoot('backlogs');
    await admin.alterQueue('webhooks', { perKey: null });
    await until('the backlog is gone', async () => {
      const { waiting, running } = await admin.describeQueue('webhooks');
      return waiting + running === 0;
    });
  };
  await visit(scene, 'queues', operate, { viewport: DESKTOP });
  const { waiting, running, retrying, dead } = await admin.describeQueue('webhooks');
  assert.deepEqual([waiting, running, retrying, dead], [0, 0, 0, 0]);
  await Promise.all([worker.close(), working]);
}

/** Each step must fit a phone, also without a folder for pictures. */
function photographer(page: Page): (name: string) => Promise<void> {
  const folder = process.env['VARVE_SCREENSHOTS'];
  let step = 0;
  return async (name) => {
    const prefix = `${++step}`.padStart(2, '0');
    const save = (look: string) =>
      folder && page.screenshot({ path: join(folder, `${prefix}-${name}-${look}.png`) });
    await page.emulateMedia({ colorScheme: 'dark' });
    await save('dark');
    await page.emulateMedia({ colorScheme: 'light' });
    await save('light');
    await page.setViewportSize(PHONE.viewport!);
    await save('phone');
    const width = await page.evaluate('document.documentElement.scrollWidth');
    assert.equal(width, PHONE.viewport!.width, name);
    await page.setViewportSize(DESKTOP);
  };
}
