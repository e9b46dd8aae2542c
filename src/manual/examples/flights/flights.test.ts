import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { json } from 'varve/client';
import { startBroker } from 'varve/testing';
import { createTopics, readFlights, sendFlights, type Voucher, voucherFor } from './flights.ts';

test('each late flight gets one voucher, through two crashes', { timeout: 120_000 }, async (t) => {
  const broker = await startBroker();
  t.after(() => broker.close());
  const client = await broker.connect();
  const flights = await readFlights();
  await createTopics(client);
  const startWorker = () => {
    const env = { VARVE_BROKERS: broker.address };
    const worker = spawn(process.execPath, ['main.ts'], {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    t.after(() => worker.kill('SIGKILL'));
    return worker;
  };

  for (const half of [flights.slice(0, 100_000), flights.slice(100_000)]) {
    await sendFlights(client, half);
    const worker = startWorker();
    await once(worker.stdout, 'data');
    worker.kill('SIGKILL');
  }
  startWorker();
  await broker.caughtUp('compensation', { timeoutMs: 60_000 });

  const vouchers: Voucher[] = [];
  const reader = client.consumer({
    topics: ['vouchers'],
    from: 'earliest',
    until: 'end',
    value: json<Voucher>(),
  });
  for await (const { value } of reader) vouchers.push(value!);
  vouchers.sort((a, b) => a.flight - b.flight);
  assert.deepEqual(
    vouchers,
    flights.flatMap((flight) => voucherFor(flight) ?? []),
  );
  await client.close();
});
