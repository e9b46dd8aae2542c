import type { Client } from '../../../src/client/api/client.ts';
import { tickOf } from '../../support/ticks.ts';
import { type Company, WRITE_MS } from './company.ts';
import { DAY_MS, REMINDERS } from './model.ts';

/** Gives the bank's nightly record, as a service does at each start. */
export function scheduleNightly(company: Company): Promise<void> {
  return company.as('operator', (client) =>
    company.insist(async () => {
      await using producer = client.producer({ deliveryTimeoutMs: WRITE_MS });
      const rule = { cron: '30 2 * * *', timeZone: 'Europe/Berlin' };
      await producer.schedule({ topic: REMINDERS, id: 'nightly', partition: 0, ...rule });
    }),
  );
}

/** After days have passed at once, one tick stands for them, whatever else has happened. */
export async function checkNightly(company: Company, leapMs: number): Promise<void> {
  await scheduleNightly(company);
  await company.as('operator', (client) =>
    company.eventually(async () => {
      const ticks = await ticksOf(client);
      const problem = JSON.stringify(ticks);
      const isExtra = ({ tickMs }: (typeof ticks)[number], at: number): boolean =>
        at > 0 && tickMs <= ticks[at - 1]!.tickMs;
      const standIns = ticks.filter(
        ({ tickMs, timestampMs }) => tickMs < leapMs && timestampMs >= leapMs,
      );
      // Another one may have been on its way when the days passed.
      if (ticks.some(isExtra) || standIns.length > 2)
        company.report([{ checker: 'each tick arrives once', problem }]);
      const isRecent = ticks.some(({ timestampMs }) => timestampMs > leapMs - DAY_MS);
      return isRecent ? [] : [{ checker: 'ticks go on', problem }];
    }),
  );
  company.count('ticks that stood for days');
}

async function ticksOf(client: Client) {
  const topics = [{ topic: REMINDERS, partition: 0 }];
  await using consumer = client.consumer({ topics, from: 'earliest', until: 'end' });
  return (await Array.fromAsync(consumer)).flatMap(({ headers, timestampMs }) => {
    const tick = tickOf(headers);
    return tick === undefined ? [] : { tickMs: tick.tickMs, timestampMs };
  });
}
