import { keyMethods } from '../../../../../src/base/rpc/api/key-service.ts';
import type { KeyAppend, KeyRead } from '../../../../../src/base/rpc/generated/varve/v1/key.ts';
import { ApiWorld, StreamClient } from '../../../api/grpc/api-world.ts';

const text = (bytes: Uint8Array | undefined): string =>
  bytes === undefined ? '∅' : `${Buffer.from(bytes)}`;

/** A broker with the keyed topic `k`, and a client on both streams of the key service. */
export class KeysWorld {
  readonly grpc: ApiWorld;
  readonly appends: StreamClient<unknown, unknown>;
  readonly reads: StreamClient<unknown, unknown>;
  #correlationId = 0;

  static async open(kind = 'events', partitions = 1, settings = {}): Promise<KeysWorld> {
    const grpc = await ApiWorld.open(settings);
    await grpc.world.createTopic('k', partitions, { 'key.index': kind, 'allowed.writes': 'all' });
    return new KeysWorld(grpc);
  }

  constructor(grpc: ApiWorld) {
    this.grpc = grpc;
    this.appends = new StreamClient(grpc, keyMethods.append);
    this.reads = new StreamClient(grpc, keyMethods.readKey);
  }

  /**
   * Records are `key=value`, or `key` alone for no value. An expected version of null means none.
   */
  sendAppend(
    records: string[],
    expected: Record<string, number | null> = {},
    more: Partial<KeyAppend> = {},
  ): number {
    const append = {
      ...this.#item(),
      id: '',
      timeoutMs: 0,
      records: records.map((record) => {
        const [key, value] = record.split('=').map((part) => Buffer.from(part));
        return { key, value, headers: [] };
      }),
      conditions: Object.entries(expected).map(([key, version]) => ({
        key: Buffer.from(key),
        version: version ?? undefined,
      })),
      ...more,
    };
    const whole = append.records.map((record) => ({ offset: 0, timestampMs: 0, ...record }));
    this.appends.stream.send({ appends: [{ ...append, records: whole }] });
    return append.correlationId;
  }

  erase(key: string): Promise<string> {
    const records = [{ key: Buffer.from(key), headers: [{ key: 'varve-erase' }] }];
    return this.append([], {}, { records });
  }

  sendRead(key: string, more: Partial<KeyRead> = {}): number {
    const defaults = { backwards: false, limit: 0, stale: false, maxWaitMs: 0, appendId: '' };
    const read = { ...this.#item(), ...defaults, key: Buffer.from(key), ...more };
    this.reads.stream.send({ reads: [read] });
    return read.correlationId;
  }

  responseTo(id: number) {
    const messages = [...this.appends.messages, ...this.reads.messages];
    return messages
      .flatMap(({ appends, reads }) => appends ?? reads)
      .find(({ correlationId }) => correlationId === id);
  }

  async respond(id: number) {
    await this.grpc.world.until(() => this.responseTo(id) !== undefined);
    return this.responseTo(id);
  }

  /** `a@3 b@4`, `duplicate a@3`, `VERSION_CONFLICT a@none`, or another error with its message. */
  async appended(id: number): Promise<string> {
    const { error, versions, conflicts, duplicate } = await this.respond(id);
    const listed = [...versions, ...conflicts].map(
      ({ key, version }) => `${text(key)}@${version ?? 'none'}`,
    );
    return [
      error?.name,
      duplicate && 'duplicate',
      ...(listed.length > 0 ? listed : [error.message]),
    ]
      .filter(Boolean)
      .join(' ');
  }

  append(...given: Parameters<KeysWorld['sendAppend']>): Promise<string> {
    return this.appended(this.sendAppend(...given));
  }

  /** `0:a 2:b @2`, with `…` if there are more. */
  async found(id: number): Promise<string> {
    const { error, records, version, more } = await this.respond(id);
    if (error !== undefined) return `${error.name} ${error.message}`;
    const listed = records.map(({ offset, value }) => `${offset}:${text(value)}`);
    return [...listed, ...(more ? ['…'] : []), `@${version ?? 'none'}`].join(' ');
  }

  read(...given: Parameters<KeysWorld['sendRead']>): Promise<string> {
    return this.found(this.sendRead(...given));
  }

  #item() {
    return { correlationId: ++this.#correlationId, topic: 'k', topicId: '', partition: 0 };
  }
}
