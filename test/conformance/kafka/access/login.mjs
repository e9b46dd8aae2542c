// The clients for Node, and kcat, at a secured listener; see attempts.ts.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { inspect, promisify } from 'node:util';

const packages = () => createRequire(process.env.CLIENT_PACKAGES);

const tlsOf = ({ ca, cert, key }) => ({
  ca: readFileSync(ca),
  ...(cert && { cert: readFileSync(cert), key: readFileSync(key) }),
});

const clients = {
  async kafkajs(attempt) {
    const { Kafka, logLevel } = packages()('kafkajs');
    const { server, mechanism, username, password, token, topic, cert } = attempt;
    const sasl = {
      mechanism,
      username,
      password,
      oauthBearerProvider: async () => ({ value: token }),
    };
    const kafka = new Kafka({
      brokers: [server],
      logLevel: logLevel.NOTHING,
      ssl: tlsOf(attempt),
      // It logs in again before each request once less than this is left of a session; by default
      // 10 s.
      reauthenticationThreshold: 1_000,
      connectionTimeout: 10_000,
      ...(!cert && { sasl }),
    });
    const producer = kafka.producer();
    await producer.connect();
    await producer.send({ topic, messages: [{ value: topic }] });
    const consumer = kafka.consumer({ groupId: topic });
    await consumer.subscribe({ topics: [topic], fromBeginning: true });
    return await new Promise((resolve, reject) => {
      consumer
        .run({ eachMessage: async ({ message }) => resolve(`${message.value}`) })
        .catch(reject);
    });
  },

  async platformatic(attempt) {
    const { Consumer, Producer } = await import(packages().resolve('@platformatic/kafka'));
    const { server, mechanism, username, password, token, topic, cert } = attempt;
    const options = {
      clientId: 'conformance',
      bootstrapBrokers: [server],
      tls: tlsOf(attempt),
      retries: 3,
      retryDelay: 100,
      ...(!cert && { sasl: { mechanism, ...(token ? { token } : { username, password }) } }),
    };
    await new Producer(options).send({ messages: [{ topic, value: Buffer.from(topic) }] });
    const consumer = new Consumer({ ...options, groupId: topic, maxWaitTime: 100 });
    for await (const { value } of await consumer.consume({ topics: [topic], mode: 'earliest' }))
      return `${value}`;
  },

  async 'kafka-javascript'({ librdkafka, token, topic }) {
    const { KafkaConsumer, Producer } = packages()('@confluentinc/kafka-javascript');
    const refresh = async () => ({
      tokenValue: token,
      lifetime: Date.now() + 600_000,
      principal: 'p',
    });
    const settings = { ...librdkafka, ...(token && { oauthbearer_token_refresh_cb: refresh }) };
    const producer = new Producer({ ...settings, dr_cb: true, event_cb: true });
    await new Promise((resolve, reject) => {
      // Its errors have no words of their own; what it logs has.
      producer.on('event.log', ({ fac, message }) => fac === 'FAIL' && reject(message));
      producer.on('delivery-report', (error) => (error ? reject(error) : resolve()));
      producer.setPollInterval(20);
      producer.connect({ timeout: 2_000 }, (error) =>
        error ? reject(error) : producer.produce(topic, 0, Buffer.from(topic)),
      );
    });
    const consumer = new KafkaConsumer(
      { ...settings, 'group.id': topic },
      { 'auto.offset.reset': 'earliest' },
    );
    await promisify(consumer.connect).call(consumer, {});
    consumer.subscribe([topic]);
    for (;;) {
      const [message] = await promisify(consumer.consume).call(consumer, 1);
      if (message) return `${message.value}`;
    }
  },

  kcat({ librdkafka, topic }) {
    const settings = Object.entries(librdkafka).flatMap((pair) => ['-X', pair.join('=')]);
    const run = (input, ...args) => {
      const how = { input, encoding: 'utf8', timeout: 30_000 };
      const { status, stdout, stderr } = spawnSync(process.env.KCAT, [...settings, ...args], how);
      if (status !== 0) throw new Error(stderr);
      return stdout.trim();
    };
    run(topic, '-P', '-t', topic);
    return run('', '-o', 'beginning', '-c', '1', '-G', topic, topic);
  },
};

for (const attempt of JSON.parse(process.argv[3])) {
  let outcome;
  try {
    outcome = await clients[process.argv[2]](attempt);
  } catch (error) {
    outcome = inspect(error, { depth: 8 });
  }
  await promisify(process.stdout.write).call(process.stdout, `${JSON.stringify({ outcome })}\n`);
}
// The clients are still connected, and librdkafka's threads would delay an exit.
process.kill(process.pid, 'SIGKILL');
