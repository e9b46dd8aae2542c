import { connect, isIP, type Socket } from 'node:net';
import { connect as connectWithTls } from 'node:tls';
import type { Fields } from '../../../api/kafka/fields.ts';
import { FrameWriter } from '../../../api/kafka/frame-writer.ts';
import { messageCodec, skipTags } from '../../../api/kafka/message-codec.ts';
import { includes } from '../../../api/kafka/versions.ts';
import { STRING } from '../../../api/kafka/wire-types.ts';
import { ByteReader, CorruptError } from '../../../base/codec/reader.ts';
import { SerialQueue } from '../../../base/env/concurrency.ts';
import type { Timer } from '../../../base/env/ports.ts';
import { StaleError } from '../../backup/cluster.ts';
import { BackupError } from '../../backup/errors.ts';
import type { BackupEnv } from '../../backup/transfer.ts';
import type { KafkaAccess } from '../properties/read-properties.ts';
import { type Ask, type Call, calls, type Responses } from './calls.ts';
import { framesOf } from './frames.ts';
import { logIn } from './sasl.ts';

/** For the next bytes of a response, so that a slow link can still deliver a large one. */
const SILENCE_MS = 30_000;
/** A login is not used for the last part of its time. */
const LOGIN_SHARE = 0.75;
/** The most heap that a decoded response may take. */
const MAX_HEAP_BYTES = 256 * 1024 * 1024;
/** Errors that another attempt would meet again. */
const OF_TLS = /^ERR_(TLS|SSL|OSSL)_|CERT|UNABLE_TO_/;

export interface Address {
  readonly host: string;
  readonly port: number;
}

interface Session {
  readonly socket: Socket;
  readonly frames: AsyncGenerator<Uint8Array>;
  offered: Responses['apiVersions']['apiKeys'] | undefined;
  endMs: number;
}

/** Calls one broker of Kafka, one request at a time. It connects and logs in whenever it must. */
export class Connection {
  readonly #address: Address;
  readonly #access: KafkaAccess;
  readonly #env: BackupEnv;
  readonly #queue = new SerialQueue();
  #session: Session | undefined;
  #silence: Timer | undefined;
  #correlationId = 0;
  #isClosed = false;

  constructor(address: Address, access: KafkaAccess, env: BackupEnv) {
    this.#address = address;
    this.#access = access;
    this.#env = env;
  }

  /** @throws StaleError if the broker cannot be reached now, or BackupError */
  readonly ask: Ask = (name, request) =>
    this.#queue.run(async () => {
      if (this.#isClosed) throw new BackupError('the connection to Kafka is closed');
      try {
        const { socket, endMs = 0 } = this.#session ?? {};
        if (!socket?.readable || this.#env.clock.monotonicMs() >= endMs) await this.#open();
        return await this.#send(name, request);
      } catch (error) {
        this.#session?.socket.destroy();
        throw this.#explained(error as Error);
      } finally {
        this.#silence?.cancel();
      }
    });

  close(): void {
    this.#isClosed = true;
    this.#session?.socket.destroy();
  }

  async #open(): Promise<void> {
    this.#session?.socket.destroy();
    const { tls, sasl } = this.#access;
    const { host, port } = this.#address;
    const socket = tls
      ? connectWithTls({ ...tls, host, port, ...(!isIP(host) && { servername: host }) })
      : connect({ host, port });
    // The reader of the frames gets the errors.
    socket.setNoDelay().on('error', () => {});
    const frames = framesOf(socket, () => this.#awaitBytes());
    const session: Session = { socket, frames, offered: undefined, endMs: Infinity };
    this.#session = session;
    session.offered = (await this.#send('apiVersions', {})).apiKeys;
    // An old Kafka is refused before anything is made.
    this.#versionOf(calls.fetch);
    if (sasl === undefined) return;
    const beganMs = this.#env.clock.monotonicMs();
    const lifetimeMs = await logIn(this.#send, sasl, this.#env.random);
    if (lifetimeMs > 0) session.endMs = beganMs + LOGIN_SHARE * lifetimeMs;
  }

  readonly #send: Ask = async (name, request) => {
    const { socket, frames } = this.#session!;
    const { api } = calls[name];
    const version = this.#versionOf(calls[name]);
    const isFlexible = includes(api.flexible, version);
    const writer = new FrameWriter();
    this.#correlationId = (this.#correlationId + 1) | 0;
    writer.fields.int16(api.key);
    writer.fields.int16(version);
    writer.fields.int32(this.#correlationId);
    STRING.write(writer, this.#access.clientId, false);
    if (isFlexible) writer.fields.uvarint(0);
    messageCodec(api.request, version, isFlexible).write(writer, complete(api.request, request));
    socket.write(Buffer.concat(writer.finish()));
    this.#awaitBytes();
    const { done, value: frame } = await frames.next();
    if (done) throw new Error('it has closed the connection');
    const header = new ByteReader(frame);
    if (header.int32() !== this.#correlationId)
      throw new CorruptError('a response belongs to another request');
    if (isFlexible && api.hasFlexibleHeader) skipTags(header);
    const body = frame.subarray(header.position);
    const codec = messageCodec(api.response, version, isFlexible);
    if (codec.skip(new ByteReader(body)) > MAX_HEAP_BYTES)
      throw new CorruptError(`a response to ${api.name} has too many entries`);
    return codec.read(new ByteReader(body)) as never;
  };

  #versionOf({ api, first, last }: Call): number {
    const { offered } = this.#session!;
    if (offered === undefined) return first;
    const { minVersion = 0, maxVersion = -1 } =
      offered.find(({ apiKey }) => apiKey === api.key) ?? {};
    const version = Math.min(last, maxVersion);
    if (version >= Math.max(first, minVersion)) return version;
    throw new BackupError(
      `${this.#name} does not offer version ${first} of ${api.name}; the import needs Kafka 3.1 or later, with inter.broker.protocol.version at least that. Otherwise use MirrorMaker`,
    );
  }

  #awaitBytes(): void {
    const { socket } = this.#session!;
    this.#silence?.cancel();
    this.#silence = this.#env.timers.after(SILENCE_MS, () =>
      socket.destroy(new Error(`it has sent nothing for ${SILENCE_MS / 1000} s`)),
    );
  }

  get #name(): string {
    return `Kafka at ${this.#address.host}:${this.#address.port}`;
  }

  #explained(error: Error & { code?: string; reason?: string }): Error {
    if (error instanceof BackupError) return error;
    if (error instanceof CorruptError)
      return new BackupError(
        `${this.#name} sends what the import cannot read: ${error.message}; check the port and security.protocol`,
      );
    const { code = '', reason = error.message || code } = error;
    if (OF_TLS.test(code))
      return new BackupError(
        `TLS with ${this.#name} fails: ${reason}; check security.protocol and the ssl settings`,
      );
    // A broker closes a connection that lacks the TLS or the login which it expects.
    const isCut = ['', 'ECONNRESET', 'EPIPE'].includes(code);
    const advice = isCut ? '; if that lasts, check security.protocol' : '';
    return new StaleError(`${this.#name} does not answer: ${reason}${advice}`);
  }
}

/** Adds the defaults of the fields that a message leaves out. */
const complete = (fields: Fields, message: object): never =>
  Object.fromEntries(
    Object.entries(fields).map(([name, { shape, default: usual }]) => {
      const value = name in message ? (message as Record<string, unknown>)[name] : usual;
      const isList = shape.kind === 'structs' && Array.isArray(value);
      return [name, isList ? value.map((each) => complete(shape.fields, each)) : value];
    }),
  ) as never;
