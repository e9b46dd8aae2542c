import { connect, json } from '../../../src/client/main.ts';
import { warningLogger } from '../../../src/client/warnings.ts';
import { type Flight, TIMEOUT_MS, TOPICS } from './stages.ts';

// A process with both pipelines: `worker.ts NAME BROKER…`. With an empty name its transactional ids
// are random.

const [name, ...brokers] = process.argv.slice(2);
// Each fault makes it warn.
const client = await connect({ brokers, logger: warningLogger(() => {}) });
const pipelines = [0, 1].map((stage) =>
  client.pipeline(
    {
      group: TOPICS[stage]!,
      topics: [TOPICS[stage]!],
      key: 'string',
      value: json<Flight>(),
      sessionTimeoutMs: TIMEOUT_MS,
      transactionTimeoutMs: TIMEOUT_MS,
      commitIntervalMs: 50,
      ...(name ? { transactionalId: `${name}-${stage}`, instanceId: name } : {}),
    },
    ({ key, value }, out) =>
      out.send({ topic: TOPICS[stage + 1]!, key, value: { ...value!, stages: value!.stages + 1 } }),
  ),
);
process.once('disconnect', () => process.exit(1));
void process.send!('ready');
await Promise.all(pipelines);
