import {
  CommittedReader,
  kafkaClassPath,
  numbers,
  startJava,
  type TransactionScene,
} from './scene.ts';

const COUNT = 30_000;

/**
 * Kafka's own test program copies a topic and aborts at random, while its coordinator and then it
 * are killed.
 */
export async function copiesOnce(scene: TransactionScene): Promise<void> {
  const [from, to, id] = ['originals', 'copies', 'copier'];
  await scene.createTopics(from, to);
  await scene.send(from, numbers(COUNT));
  const start = () =>
    startJava(
      kafkaClassPath(),
      'org.apache.kafka.tools.TransactionalMessageCopier',
      ...['--broker-list', scene.servers, '--input-topic', from, '--input-partition', '0'],
      ...['--output-topic', to, '--transactional-id', id, '--consumer-group', id],
      ...['--transaction-size', '400', '--enable-random-aborts'],
      ...['--group-mode', '--use-group-metadata'],
    );
  await using reader = new CommittedReader(scene.servers, to);
  {
    await using copier = start();
    await copier.until('the first copies', () => reader.values.length > 0);
    await scene.freezeInTransaction(copier, to);
  }
  await using copier = start();
  const before = reader.values.length;
  await copier.until('copies of the second process', () => reader.values.length > before + 1_000);
  await scene.killCoordinator(copier, to, id);
  await copier.stop();
  await reader.hasReadOnce(numbers(COUNT));
}
