import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Page } from 'playwright-core';
import { until } from '../../support/cluster-processes.ts';
import type { Suite } from '../check.ts';
import { card, choose, click, confirm, fill, row, see } from './gestures.ts';
import {
  createGroup,
  createLopsided,
  createQueue,
  GROUPS,
  PAGES,
  PHONE,
  type Scene,
  sendOrders,
  startScene,
  visit,
} from './scene.ts';
import { logIn, type Secured, startSecured } from './secured.ts';
import { mendWebhook } from './webhook.ts';

const ORDERS = 3_000;
/** One order a second. */
const timeOf = (id: number): number => Date.parse('2024-01-01T00:00:00Z') + id * 1000;

async function seeOrders(page: Page, first: number, count: number, step: number): Promise<void> {
  const keys = Array.from({ length: count }, (_, at) => `order-${first + at * step}`).join();
  await until(keys, async () => (await page.locator('td.key').allInnerTexts()).join() === keys);
}

const on =
  (
    place: string,
    check: (page: Page, scene: Scene) => Promise<void>,
    options?: Parameters<typeof visit>[3],
  ) =>
  (scene: Scene): Promise<void> =>
    visit(scene, place, (page) => check(page, scene), options);

type Scenes = Scene & { readonly secured: Secured };

const goTo = (page: Page, place: string) => page.goto(page.url().replace(/#.*/, `#/${place}`));

/** The console in Chromium, against three nodes whose listeners ask for certificates. */
export const consoleSuite: Suite<Scenes> = {
  name: 'console',
  async prepare() {
    await using stack = new AsyncDisposableStack();
    const scene = stack.use(await startScene());
    await sendOrders(scene.client, 0, ORDERS, timeOf);
    const secured = stack.use(await startSecured(scene.browser));
    const owned = stack.move();
    return { ...scene, secured, [Symbol.asyncDispose]: () => owned.disposeAsync() };
  },
  checks: {
    'shows brokers, racks, the quorum and the settings of another broker': on(
      'cluster',
      async (page) => {
        await see(page, '3 of 3');
        await see(card(page, 'Quorum'), /^controller$/);
        await see(row(page, 'Broker 3'), 'zone-3');
        await page.getByRole('link', { name: 'Broker 2' }).click();
        await see(page.locator('.stats div', { hasText: 'Disk free' }), /\d [KMGT]iB/);
        await see(row(card(page, 'Partitions'), 'orders'), /\d KiB/);
        await page.getByRole('link', { name: 'Settings' }).click();
        await see(row(page, 'broker.rack'), 'zone-2');
        await click(page, 'Next');
        await see(page, /^51–\d+ of/);
        await fill(page, 'Filter', 'console.');
        await click(page, 'Name');
        await see(page.locator('tbody tr').first(), 'console.allowed.hosts');
      },
    ),

    'the first page leads to failing queues and lagging groups': on('cluster', async (page) => {
      await see(page.locator('.title'), '1 failing queue');
      await see(row(card(page, 'Lagging groups'), 'billing'), '3,000');
      await card(page, 'Lagging groups').getByRole('link', { name: 'billing' }).click();
      await see(page, 'Lag over time');
      await page.goBack();
      await row(card(page, 'Failing queues'), 'mailers').getByRole('link', { name: '2' }).click();
      await see(page, 'no such domain');
    }),

    'changes a setting of another broker, and takes that back': on(
      'broker?name=2&tab=settings',
      async (page) => {
        const name = 'leader.replication.throttled.rate';
        await fill(page, 'Filter', name);
        await choose(page, name, 'Change setting');
        await fill(page, name, '123456789');
        await page.getByLabel('Applies to').selectOption('2');
        await click(page, 'Review');
        await confirm(page, `Changed ${name} for broker 2`);
        await see(row(page, '123456789'), /^node$/);
        await choose(page, name, 'Remove override');
        await click(page, 'Confirm');
        await see(row(page, name), /^default$/);
      },
    ),

    async 'each node shows the messages and groups of all brokers'(scene) {
      for (const node of [1, 2, 3]) {
        await visit(
          scene,
          'topic?name=orders',
          async (page) => {
            await seeOrders(page, ORDERS - 1, 50, -1);
            await page.locator('.tabs').getByText('Groups').click();
            for (const group of GROUPS) await see(row(page, group), '3,000');
          },
          { node },
        );
      }
    },

    'finds messages by page, time, key and text': on(
      'topic?name=orders',
      async (page) => {
        await click(page, 'Load more');
        await seeOrders(page, ORDERS - 1, 100, -1);
        await fill(page, 'Key equals', 'order-7');
        await click(page, 'Search');
        await seeOrders(page, 7, 1, 0);
        await see(page, 'Searched 3,000 of 3,000 messages');
        await page.goBack();
        await seeOrders(page, ORDERS - 1, 50, -1);
        await page.getByLabel('Show').selectOption('oldest');
        await seeOrders(page, 0, 50, 1);
        await page.getByLabel('Show').selectOption('time');
        await fill(page, 'Time in Europe/Berlin', '2024-01-01T01:10');
        await fill(page, 'Contains', 'packed');
        await click(page, 'Search');
        await seeOrders(page, 601, 50, 3);
        await page.reload();
        await seeOrders(page, 601, 50, 3);
        await see(page.locator('td.time'), '2024-01-01 01:10:01.000 UTC+01:00');
      },
      { timezoneId: 'Europe/Berlin' },
    ),

    'filters by a JSON field, exports what it lists, and copies a value': on(
      'topic?name=orders',
      async (page) => {
        await fill(page, 'JSON field', 'items.0.sku=A-7');
        await click(page, 'Search');
        await seeOrders(page, 2_938, 4, -977);
        const [download] = await Promise.all([
          page.waitForEvent('download'),
          click(page, 'Export'),
        ]);
        const lines = readFileSync(await download.path(), 'utf8')
          .trimEnd()
          .split('\n');
        const records = lines.map((line) => JSON.parse(line));
        assert.deepEqual(records.map(({ key }) => key).sort(), [
          'order-1961',
          'order-2938',
          'order-7',
          'order-984',
        ]);
        assert.deepEqual(records[0].headers, [{ key: 'source', value: 'checkout' }]);
        await row(page, 'order-984').click();
        await card(page, 'Value').getByRole('button', { name: 'Copy' }).click();
        await see(page, 'Copied');
        assert.equal(
          await page.evaluate('navigator.clipboard.readText()'),
          records.find(({ key }) => key === 'order-984').value,
        );
      },
      { permissions: ['clipboard-read', 'clipboard-write'] },
    ),

    'keeps and exports all that it has loaded': on('topic?name=orders', async (page) => {
      for (let rows = 50; rows < 550; rows += 50) {
        await seeOrders(page, ORDERS - 1, rows, -1);
        await click(page, 'Load more');
      }
      await seeOrders(page, ORDERS - 1, 550, -1);
      const [download] = await Promise.all([page.waitForEvent('download'), click(page, 'Export')]);
      assert.equal(readFileSync(await download.path(), 'utf8').match(/\n/g)!.length, 550);
      await click(page, 'Live');
      await see(page, 'The live tail keeps only the newest 500');
    }),

    'sends once, however often a response is lost': on('topics', async (page, { client }) => {
      await client.admin().createTopic({ name: 'payments', partitionCount: 1 });
      await goTo(page, 'topic?name=payments');
      const review = async (): Promise<void> => {
        await click(page, 'Send message');
        await fill(page, 'Value', 'pay once');
        await click(page, 'Review');
      };
      let lost = 0;
      await page.route('**/api/confirm', async (route) => {
        const response = await route.fetch();
        await (lost++ < 2 ? route.abort() : route.fulfill({ response }));
      });
      await review();
      for (const _ of [1, 2]) {
        await click(page, 'Confirm');
        await see(page, 'it is not known whether it was done');
      }
      await click(page, 'Close');
      await review();
      await confirm(page, 'Stored at offset 0');
      // Now it is known, so the same message is a new one.
      await review();
      await confirm(page, 'Stored at offset 1');
      await client.admin().deleteTopic('payments');
    }),

    'keeps the typed value while a tombstone is chosen': on('topic?name=orders', async (page) => {
      await click(page, 'Send message');
      await fill(page, 'Value', 'kept');
      await page.getByLabel('Send a tombstone').check();
      await click(page, 'Review');
      await see(page, 'Sends a tombstone');
      await click(page, 'Back');
      await page.getByLabel('Send a tombstone').uncheck();
      await click(page, 'Review');
      await see(page, 'Sends a value of 4 bytes');
    }),

    'says what a shorter retention deletes, and asks for the name': on(
      'topic?name=orders&tab=settings',
      async (page) => {
        await choose(page, 'retention.ms', 'Change setting');
        await fill(page, 'retention.ms', '7');
        await click(page, 'Review');
        await see(page, 'for 7 milliseconds instead of for ever');
        await see(page, 'can delete existing records for good');
        assert.ok(await page.getByRole('button', { name: 'Confirm' }).isDisabled());
      },
    ),

    'a reset shows its effect first, and the lag is charted': on(
      'group?name=billing',
      async (page, { client }) => {
        const lag = async () =>
          (await client.admin().describeGroup('billing')).partitions.reduce(
            (sum, each) => sum + each.lag,
            0,
          );
        await page
          .getByRole('img', { name: 'Lag over time. Peak 3,000' })
          .locator('canvas')
          .waitFor();
        await click(page, 'Reset offsets');
        await page.getByLabel('Continue at').selectOption('time');
        await fill(page, 'Time in UTC', '2024-01-01T00:10');
        await click(page, 'Review');
        await see(row(page, 'orders-5'), /skips \d+ messages/);
        assert.equal(await lag(), ORDERS);
        await confirm(page, 'Reset the offsets');
        assert.equal(await lag(), ORDERS - 600);
        await see(card(page, 'Latest events'), 'as client varve-console');
      },
    ),

    'the live tail shows each new message once, and says what it skips': on(
      'topic?name=orders',
      async (page, { client }) => {
        await seeOrders(page, ORDERS - 1, 50, -1);
        await click(page, 'Live');
        for (const more of [0, 1]) {
          await sendOrders(client, ORDERS + more, ORDERS + more + 1, timeOf);
          await seeOrders(page, ORDERS + more, 51 + more, -1);
        }
        await sendOrders(client, ORDERS + 2, 2 * ORDERS, timeOf);
        await see(page, /The live tail skipped [\d,]+/);
      },
    ),

    'pages through scheduled records, finds one and cancels it': on(
      'topic?name=orders&tab=scheduled',
      async (page, { client }) => {
        await see(page, 'No scheduled records wait.');
        await using producer = client.producer({ value: 'string' });
        const ids = Array.from({ length: 60 }, (_, n) => `cart-${n}`);
        const topic = 'orders';
        await Promise.all(
          ids.map((id) => producer.schedule({ topic, id, value: '<b>waits</b>', delayMs: 1e9 })),
        );
        await producer.schedule({
          topic,
          id: 'yearly',
          cron: '30 2 1 7 *',
          timeZone: 'Europe/Berlin',
        });
        await see(row(page, 'yearly'), '30 2 1 7 * (Europe/Berlin)');
        await see(page, '<b>waits</b>');
        await click(page, 'Next');
        await until('the second page', async () => (await row(page, 'cart-').count()) === 11);
        await fill(page, 'Find by id', 'yearly');
        await choose(page, 'yearly', 'Cancel record');
        await confirm(page, 'Cancelled the scheduled record "yearly"');
        await see(page, 'No record waits under this id.');
        await Promise.all(ids.map((id) => producer.cancel({ topic, id })));
      },
    ),

    'creates, fills, changes and deletes a topic': on('topics', async (page, { client }) => {
      await click(page, 'Create topic');
      await fill(page, 'Name', 'no spaces');
      await click(page, 'Review');
      await see(page.getByRole('alert'), 'no spaces');
      await fill(page, 'Name', 'drafts');
      await fill(page, 'Partitions', '3');
      await click(page, 'Review');
      await confirm(page, 'Created drafts');
      for (const partition of [0, 1, 2]) {
        await click(page, 'Send message');
        await fill(page, 'Value', `grüße ${partition}`);
        await fill(page, 'Partition', `${partition}`);
        await click(page, 'Review');
        await confirm(page, `Stored at offset 0 of partition ${partition}`);
        await row(page, `grüße ${partition}`).waitFor();
      }
      await page.getByRole('link', { name: 'Settings' }).click();
      await choose(page, 'retention.bytes', 'Change setting');
      await fill(page, 'retention.bytes', '123456789');
      await click(page, 'Review');
      await fill(page, 'Type drafts to confirm', 'drafts');
      await confirm(page, 'Changed retention.bytes');
      await see(row(page, '123456789'), /^topic$/);
      await page.getByRole('link', { name: 'Partitions' }).click();
      await choose(page, 'the topic', 'Add partitions');
      await click(page, 'Review');
      await confirm(page, 'drafts has 4 partitions');
      await choose(page, 'drafts-3', 'Move replicas');
      await fill(page, 'Brokers, the preferred leader first', '3, 2');
      await click(page, 'Review');
      await confirm(page, 'Began to move 1 partition');
      await see(page.locator('tbody tr').last(), /^3\s*2\s*$/);
      await choose(page, 'the topic', 'Delete topic');
      await fill(page, 'Type drafts to confirm', 'draft');
      assert.ok(await page.getByRole('button', { name: 'Confirm' }).isDisabled());
      await fill(page, 'Type drafts to confirm', 'drafts');
      await confirm(page, 'Deleted drafts');
      await until(
        'the topic is gone',
        async () => !(await client.admin().listTopics()).some(({ name }) => name === 'drafts'),
      );
      await choose(page, 'the deleted topic drafts', 'Undelete');
      await fill(page, 'Name', 'drafts-old');
      await click(page, 'Review');
      await confirm(page, 'Undeleted drafts as drafts-old');
      await client.admin().deleteTopic('drafts-old');
      await choose(page, 'the deleted topic drafts-old', 'Purge');
      await fill(page, 'Type drafts-old to confirm', 'drafts-old');
      await confirm(page, 'Purged drafts-old');
    }),

    'what comes from users stays text, and bytes stay bytes': on(
      'groups',
      async (page, { client }) => {
        const markup = '<img src=x> & ../#?=%';
        await client.admin().createTopic({ name: 'odd', partitionCount: 1 });
        await using producer = client.producer();
        await producer.send({
          topic: 'odd',
          key: markup,
          value: `{"n":12345678901234567890,"t":"${markup}"}`,
          headers: { [markup]: markup },
        });
        await producer.send({ topic: 'odd', value: Uint8Array.of(0, 255, 65) });
        await producer.send({ topic: 'odd', key: 'a\u202egpj.exe', value: 'turned' });
        await createGroup(client, markup, 'odd');
        await page.getByRole('link', { name: markup }).click();
        await page.getByRole('link', { name: '0', exact: true }).click();
        await see(row(page, 'turned'), 'a\\u202egpj.exe');
        await row(page, markup).click();
        await see(card(page, 'Value'), '12345678901234567890');
        for (const part of ['Key', 'Value', 'Headers']) await see(card(page, part), markup);
        assert.equal(await page.locator('main img').count(), 0);
        await click(page, 'Close');
        await row(page, '00 ff 41').click();
        await see(card(page, 'Value'), '..A');
        const [download] = await Promise.all([page.waitForEvent('download'), click(page, 'Save')]);
        assert.deepEqual([...readFileSync(await download.path())], [0, 255, 65]);
      },
    ),

    'shows the dead letters of a queue with their errors as text, and redrives them': on(
      'queues',
      async (page, { client }) => {
        const markup = '<img src=x> & <b>bold</b>';
        await createQueue(client, 'printers', 'prints', ['out of paper', markup]);
        await see(row(page, 'printers').locator('td').last(), /^2$/);
        await page.getByRole('link', { name: 'printers' }).click();
        const letters = card(page, 'Dead letters');
        await see(row(letters, markup), 'prints/0/1');
        await see(row(letters, markup).locator('td.number'), /^1$/);
        assert.equal(await page.locator('main img, main b').count(), 0);
        await row(letters, markup).locator('.job button').click();
        await see(card(page, 'Value'), 'user-1@example.com');
        await click(page, 'Close');
        await click(page, 'Redrive all');
        await fill(page, 'Dead letters, the oldest first', '1');
        await click(page, 'Review');
        await see(page, 'Gives 1 of 2 dead letters back to printers');
        assert.equal((await client.admin().describeQueue('printers')).dead, 2);
        await confirm(page, 'Gave 1 dead letter back');
        await row(letters, 'out of paper').waitFor({ state: 'detached' });
        const stat = (hasText: string) => page.locator('.stats div', { hasText });
        await see(stat('Waiting'), /^4$/);
        await see(stat('Oldest job'), /^\d+ (s|min)$/);
        const spec = { topics: ['prints'], order: 'key', filter: { key: markup } } as const;
        await client.admin().createQueue('printers', spec);
        await page.getByRole('link', { name: 'Settings' }).click();
        await see(card(page, 'Settings'), `{"key":["${markup}"]}`);
        await see(stat('Blocked by key'), /^0$/);
        await page.getByRole('link', { name: 'Dead letters' }).click();
        await row(letters, markup).getByRole('link').click();
        await see(page.locator('tbody tr').first(), 'user-1@example.com');
      },
    ),

    'finds and mends a failing webhook': mendWebhook,

    'works by keyboard alone': on('cluster', async (page) => {
      const { keyboard } = page;
      await see(page, '3 of 3');
      await keyboard.press('Control+k');
      await keyboard.type('orde');
      await see(page.getByRole('dialog'), 'orders');
      await keyboard.press('Enter');
      await see(page, 'Showing 50');
      for (const key of ['/', 'ArrowDown', 'ArrowDown', 'Enter']) await keyboard.press(key);
      await see(card(page, 'Key'), (await page.locator('td.key').nth(1).textContent())!);
      await keyboard.press('Escape');
      await page.locator('tr:nth-child(2) button:focus').waitFor();
    }),

    'the arrow keys work on a page that has just opened': on('groups', async (page) => {
      await see(page, GROUPS[0]!);
      await page.keyboard.press('ArrowDown');
      await page.locator('tbody tr:nth-child(1) a:focus').waitFor();
      await page.keyboard.press('ArrowDown');
      await page.locator('tbody tr:nth-child(2) a:focus').waitFor();
    }),

    'a phone shows all sections': on(
      'cluster',
      async (page) => {
        for (const width of [390, 320]) {
          await page.setViewportSize({ width, height: 760 });
          const box = (await page.getByRole('link', { name: 'Access' }).boundingBox())!;
          assert.ok(box.x + box.width <= width, `at ${width} px`);
        }
      },
      PHONE,
    ),

    'every page fits a phone, and the theme is remembered': on(
      'cluster',
      async (page) => {
        const background = () => page.evaluate('getComputedStyle(document.body).backgroundColor');
        const light = await background();
        await click(page, 'Switch between light and dark');
        for (const place of Object.values(PAGES)) {
          await page.goto(page.url().replace(/#.*/, `#/${place}`));
          await page.reload();
          await page.waitForSelector('tbody');
          assert.equal(
            await page.evaluate('document.documentElement.scrollWidth'),
            PHONE.viewport!.width,
            place,
          );
        }
        assert.notEqual(await background(), light);
      },
      PHONE,
    ),

    'a read-only console offers no change': on(
      'topic?name=orders',
      async (page) => {
        await see(page, 'read-only');
        await see(page, 'Showing 50');
        assert.equal(await page.getByRole('button', { name: /Send|Actions/ }).count(), 0);
        await page.goto(page.url().replace(/#.*/, `#/${PAGES['queue']}`));
        await see(page, 'no such domain');
        const changes = page.getByRole('button', { name: /Redrive|Discard|Pause|Actions/ });
        assert.equal(await changes.or(page.getByRole('checkbox')).count(), 0);
      },
      { node: 3 },
    ),

    async 'a page of another site can neither read, change nor frame it'({ browser, cluster }) {
      const base = `http://${cluster.node(1).httpAddress}`;
      await using site = createServer((_, response) => {
        response
          .writeHead(200, { 'content-type': 'text/html' })
          .end(`<iframe src="${base}/"></iframe>`);
      });
      await once(site.listen(0, '127.0.0.1'), 'listening');
      await using page = await browser.newPage();
      await page.goto(`http://127.0.0.1:${(site.address() as AddressInfo).port}/`);
      assert.ok(!page.frames()[1]!.url().startsWith(base));
      const post = (url: string, body: string) =>
        page.evaluate(
          ([url, body]) =>
            fetch(url, {
              method: 'POST',
              body,
              headers: { 'content-type': 'application/json' },
            }).then(
              ({ status }) => status,
              () => 'blocked',
            ),
          [url, body] as const,
        );
      assert.equal(await post(`${base}/console/api/topics`, '{}'), 'blocked');
      assert.equal(
        await post(`${base}/console/api/preview`, '{"change":"electPreferred","input":{}}'),
        'blocked',
      );
      // A name that points at the node, as after DNS rebinding.
      await page.goto(`${base.replace('127.0.0.1', 'elsewhere.test')}/healthz`);
      assert.equal(await post('/console/api/topics', '{}'), 403);
    },

    'logs in by password over TLS, at two nodes of one host, and out again': ({ secured }) =>
      secured.visit('topics', async (page) => {
        await logIn(page, 'root', 'wrong');
        await see(page, 'the user name or the password is wrong');
        await logIn(page, 'root');
        await see(page, 'payroll');
        assert.equal(await page.evaluate('document.cookie'), '');
        await page.goto(`${secured.urlOf(2)}#/topics`);
        await logIn(page, 'ann');
        await see(page, 'shop-orders');
        await page.goto(`${secured.urlOf(1)}#/topics`);
        await click(page, 'root');
        await click(page, 'Log out');
        await see(page, 'Log in to Varve');
      }),

    'shows a user with few rights their part, and drops what is revoked': ({ secured }) =>
      secured.visit('cluster', async (page) => {
        await logIn(page, 'ann');
        for (const [place, text] of Object.entries({
          cluster: /only the topics that you may see. Events and the quorum need the right/,
          'broker?name=2': /only the topics that you may see. Disk and traffic need the right/,
          'broker?name=2&tab=settings': 'User:ann lacks the right DescribeConfigs on the cluster',
          topics: 'shop-orders',
          groups: 'shop-orders',
          'group?name=shop': 'Lag over time',
          'queue?name=shop-mailers': 'Oldest job',
          access: 'User:ann lacks the right Describe on the cluster',
          'topic?name=shop-orders': 'order-1',
        })) {
          await goTo(page, place);
          await see(page, text);
          assert.doesNotMatch((await page.textContent('body'))!, /payroll|accountants/);
        }
        await see(page, 'order-0');
        await choose(page, 'the topic', 'Add partitions');
        await click(page, 'Review');
        await see(page, 'User:ann lacks the right Alter on topic "shop-orders"');
        await secured.client.admin().grant({ user: 'ann', consumer: 'shop-orders', deny: true });
        await see(page, 'User:ann lacks the right Read on topic "shop-orders"');
        assert.equal(await page.getByText('order-1').count(), 0);
      }),

    'creates a user, grants, explains, limits, revokes and deletes, on a phone': ({ secured }) =>
      secured.visit(
        'access',
        async (page) => {
          await logIn(page, 'root');
          await click(page, 'Create user');
          await fill(page, 'Name', 'dan ');
          for (const label of ['Password', 'Password again']) await fill(page, label, 'nad');
          await click(page, 'Review');
          await see(page, 'must not begin or end with a blank');
          await fill(page, 'Name', 'dan');
          await click(page, 'Review');
          await confirm(page, 'Created dan');
          await choose(page, 'user dan', 'Grant rights');
          await fill(page, 'Topics', 'pay*');
          await click(page, 'Review');
          await confirm(page, 'Created 2 ACLs');
          await goTo(page, 'access?tab=explain');
          await fill(page, 'User', 'dan');
          await fill(page, 'Name', 'payroll');
          await click(page, 'Explain');
          await see(page, 'this ACL allows Read on topic "payroll"');
          await goTo(page, 'access?tab=quotas');
          await choose(page, 'user ann', 'Change quota');
          await fill(page, 'Bytes in a second', '2048');
          await click(page, 'Review');
          await confirm(page, 'Changed the quota of user ann');
          await goTo(page, 'access?tab=rights&user=dan');
          await choose(page, 'allow User:dan Read on every topic that begins with "pay"', 'Revoke');
          await confirm(page, 'Deleted 1 ACL');
          assert.equal(
            await page.evaluate('document.documentElement.scrollWidth'),
            PHONE.viewport!.width,
          );
          await goTo(page, 'access');
          await choose(page, 'user dan', 'Delete user');
          await page.locator('[name=typed]').fill('dan');
          await confirm(page, 'Deleted dan');
        },
        PHONE,
      ),

    'logs in at an OpenID provider, and comes back to its place': ({ secured }) =>
      secured.visit('topics', async (page) => {
        await click(page, 'Log in with single sign-on');
        await see(page, 'oidc:carol');
        await see(page, 'payroll');
        assert.equal(page.url(), `${secured.urlOf(1)}#/topics`);
        assert.equal(await page.getByText('shop-orders').count(), 0);
      }),

    'plans a rebalance, shows its progress, and cancels it': on(
      'cluster',
      async (page, { client }) => {
        await createLopsided(client);
        await choose(page, 'the cluster', 'Rebalance');
        await page.locator('[name=rate]').fill('1KiB');
        await click(page, 'Review');
        await see(row(page.getByRole('dialog'), 'lopsided-'), '1.9 MiB');
        await confirm(page, 'Began to move');
        await row(card(page, 'Moves'), 'lopsided').getByRole('progressbar').first().waitFor();
        await see(row(card(page, 'Moves'), 'lopsided'), 'on request');
        await click(page, 'Cancel moves');
        await confirm(page, 'Cancelled');
        await card(page, 'Moves').waitFor({ state: 'detached' });
        await client.admin().deleteTopic('lopsided');
      },
    ),

    'says when its own node is away, and leads to the consoles of the others': on(
      'cluster',
      async (page, { cluster }) => {
        const other = `http://${cluster.node(2).httpAddress}/`;
        await see(page, '3 of 3');
        await page.waitForResponse('**/api/contact');
        await page.route(`${new URL(page.url()).origin}/**`, (route) => route.abort());
        await see(page, 'This page has lost node 1');
        assert.equal(await page.getByText('Up', { exact: true }).first().isVisible(), false);
        const link = page.getByRole('link', { name: other });
        assert.equal(await link.getAttribute('href'), `${other}#/cluster`);
        await page.unrouteAll();
        await see(page, '3 of 3');
      },
    ),

    'shows a dead broker, still reads all messages, and says when the majority and its own node are gone':
      on('cluster', async (page, { cluster }) => {
        await see(page, '3 of 3');
        await cluster.node(2).kill();
        await see(row(card(page, 'Brokers'), 'Broker 2'), 'Down');
        await see(card(page, 'Partitions with problems'), '2 down');
        await see(row(card(page, 'Latest events'), 'Broker 2 was fenced'), 'the process has ended');
        await page.goto(page.url().replace(/#.*/, '#/topic?name=orders&start=oldest'));
        await until('all partitions are read', async () => {
          await page.reload();
          await page.waitForSelector('.progress, .notice');
          return (await page.getByRole('alert').count()) === 0;
        });
        await seeOrders(page, 0, 50, 1);
        await cluster.node(3).kill();
        await see(page, 'No controller answers');
        await goTo(page, 'groups');
        await see(page, 'Some groups are missing: node 3 does not answer');
        await goTo(page, 'cluster');
        await see(row(card(page, 'Brokers'), 'Broker 3'), 'No answer');
        await see(page, '1 of 3');
        await see(page, /^\d+ problems$/);
        await see(page, /Start a majority of the voters/);
        await see(page, /Writes with acks=all wait in \d+ of/);
        await see(page, /lack \d+ partitions for which no leader answers/);
        await cluster.node(1).kill();
        await see(page, 'This page has lost node 1');
      }),
  },
};
