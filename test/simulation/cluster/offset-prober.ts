import { fetchMethod } from '../../../src/base/rpc/api/log-service.ts';
import { openStream } from '../../../src/base/rpc/method.ts';
import { type Scene, sleep } from '../actors/scene.ts';

/**
 * Asks each broker for the end of what is acknowledged in a topic, as a reader with old
 * metadata would. A broker may refuse, but never as out of range: the reader would lose its
 * position.
 */
export async function probeOffsets(
  scene: Scene,
  topic: string,
  acknowledgedEnd: () => number,
): Promise<void> {
  while (!scene.isOver()) {
    const offset = acknowledgedEnd();
    const channels = scene.brokers.map((address) => {
      const channel = scene.transport.connect(address, { maxMessageBytes: 1024 * 1024 });
      const stream = openStream(channel, fetchMethod, {
        onDrain() {},
        onEnd() {},
        onClose() {},
        onMessage({ partitions }) {
          if (!partitions.some(({ error }) => error?.name === 'OFFSET_OUT_OF_RANGE')) return;
          scene.history.findings.push(`${address} says that offset ${offset} is out of range`);
        },
      });
      const position = { topic, partition: 0, topicId: new Uint8Array(), leaderEpoch: -1 };
      stream.send({
        correlationId: 1,
        creditBytes: 1_000,
        isolationLevel: 0,
        maxPartitionBytes: 1_000,
        positions: [{ ...position, offset }],
        stops: [],
      });
      return channel;
    });
    await sleep(scene, 6);
    for (const channel of channels) void channel.close();
  }
}
