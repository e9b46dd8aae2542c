import { startOrders } from './orders.ts';

const app = await startOrders((process.env.KAFKA_BROKERS ?? '127.0.0.1:9092').split(','));
app.enableShutdownHooks();
