import { connect } from 'varve/client';
import { createTopics, readFlights, sendFlights } from './flights.ts';

const client = await connect({
  brokers: (process.env.VARVE_BROKERS ?? '127.0.0.1:9095').split(','),
});
await createTopics(client);
await sendFlights(client, await readFlights());
await client.close();
