import { buildPackage } from '../../bench/varve.ts';
import { BrokerProcess, TemporaryFolder } from './processes.ts';

/**
 * Builds the package once for all processes that a run of tests starts (see `entryOf`). The build
 * starts in half the time of the sources. Returns the function that removes it.
 */
export default async function shareBuild(): Promise<() => void> {
  using stack = new DisposableStack();
  const { path } = stack.use(new TemporaryFolder());
  process.env['TEST_BUILD'] = buildPackage(path);
  // A process writes its compile cache when it ends, and most tests kill their brokers.
  await using broker = new BrokerProcess(`${path}/data`);
  broker.kafkaAddress = '127.0.0.1:0';
  await broker.start();
  await broker.stop();
  const kept = stack.move();
  return () => kept.dispose();
}
