import { readFile } from 'node:fs/promises';
import { type Client, json } from 'varve/client';

export interface Flight {
  number: number;
  /** In minutes. */
  delay: number;
  /** In miles. */
  distance: number;
}

export interface Voucher {
  flight: number;
  dollars: number;
}

export const voucherFor = ({ number, delay, distance }: Flight): Voucher | undefined =>
  delay < 60 ? undefined : { flight: number, dollars: distance < 1_000 ? 50 : 100 };

/** 200,000 flights from the U.S. Bureau of Transportation Statistics. */
export async function readFlights(): Promise<Flight[]> {
  const file = new URL('../data/flights-200k.json', import.meta.resolve('vega-datasets'));
  const rows: Flight[] = JSON.parse(await readFile(file, 'utf8'));
  return rows.map(({ delay, distance }, number) => ({ number, delay, distance }));
}

export async function createTopics(client: Client): Promise<void> {
  for (const name of ['flights', 'vouchers'])
    await client.admin().createTopic({ name, partitionCount: 4 }, { ifNotExists: true });
}

export async function sendFlights(client: Client, flights: Flight[]): Promise<void> {
  const producer = client.producer({ key: 'string', value: json<Flight>() });
  await producer.sendBatch(
    flights.map((value) => ({ topic: 'flights', key: `${value.number}`, value })),
  );
  await producer.close();
}
