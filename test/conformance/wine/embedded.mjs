import { startBroker } from 'varve/testing';
import { checkOrders, sendOrders } from './orders.mjs';

for (const options of [{}, { dataDir: 'embedded data' }]) {
  const broker = await startBroker(options);
  await sendOrders(broker.address);
  await checkOrders(broker.address);
  await broker.close();
}
