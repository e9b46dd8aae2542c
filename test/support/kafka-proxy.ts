import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { servedApis } from '../../src/api/kafka/api-table.ts';
import { FrameWriter } from '../../src/api/kafka/frame-writer.ts';
import { messageCodec, skipTags } from '../../src/api/kafka/message-codec.ts';
import { readClientId, readRequestHeader } from '../../src/api/kafka/request-header.ts';
import { includes } from '../../src/api/kafka/versions.ts';
import { ByteReader } from '../../src/base/codec/reader.ts';
import { framesOf } from '../../src/features/kafka-import/source/frames.ts';

/** Stands before one broker, and lets a test change or hold back its responses. */
export class KafkaProxy implements Disposable {
  /** By the name of the API. Each may change the response in place, and may wait. */
  readonly edits = {};
  /** The names of all APIs that were called. */
  readonly called = new Set<string>();
  address = '';
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((client) => {
    const broker = connect(this.#port, '127.0.0.1');
    for (const socket of [client, broker]) this.#sockets.add(socket.on('error', () => {}));
    const end = () => [client.destroy(), broker.destroy()];
    this.#relay(client, broker).then(end, end);
  });
  #port = 0;

  static async before(address: string): Promise<KafkaProxy> {
    const proxy = new KafkaProxy();
    proxy.#port = Number(address.split(':')[1]);
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    proxy.address = `127.0.0.1:${proxy.#server.address().port}`;
    return proxy;
  }

  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#sockets.clear();
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.cut();
  }

  async #relay(client: Socket, broker: Socket): Promise<void> {
    const responses = framesOf(broker.setNoDelay(), () => {});
    for await (const frame of framesOf(client.setNoDelay(), () => {})) {
      const asked = new ByteReader(frame);
      const { apiKey, apiVersion, correlationId } = readRequestHeader(asked);
      const api = servedApis.find(({ key }) => key === apiKey);
      const isFlexible = includes(api.flexible, apiVersion);
      readClientId(asked, isFlexible);
      const request = messageCodec(api.request, apiVersion, isFlexible).read(asked);
      this.called.add(api.name);
      const forward = new FrameWriter();
      forward.lend([frame]);
      broker.write(Buffer.concat(forward.finish()));
      const reader = new ByteReader((await responses.next()).value);
      reader.int32();
      const hasTags = isFlexible && api.hasFlexibleHeader;
      if (hasTags) skipTags(reader);
      const codec = messageCodec(api.response, apiVersion, isFlexible);
      const response = codec.read(reader);
      for (const each of response.brokers ?? []) each.port = this.#server.address().port;
      await this.edits[api.name]?.(response, request);
      const writer = new FrameWriter();
      writer.fields.int32(correlationId);
      if (hasTags) writer.fields.uvarint(0);
      codec.write(writer, response);
      client.write(Buffer.concat(writer.finish()));
    }
  }
}
