import { closeSync, constants, fsyncSync, openSync, write, writeSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { countDurableWrite } from '../run/counts-probe.ts';
import { emit, serveJob } from '../run/worker.ts';
import { ACK, connectTo, Kind, PATH, partsIn, type Send, same } from './replica-wire.ts';

/**
 * A node of the replicated limit. It pushes each request to the other nodes, and each makes it
 * durable with one write. Then it tells the sender and the readers. It knows no offsets, indexes,
 * segments, checks or failures.
 */
export interface ReplicaJob {
  readonly file: string;
  readonly port: number;
  readonly otherPorts: readonly number[];
}

const JOURNAL_BYTES = 4 * 1024 * 1024;
const PAGE = Buffer.alloc(4096);

/** One write at a time, for all that came in a turn or during the last write. */
class Journal {
  readonly #fd: number;
  #waiting: { readonly bytes: Buffer; done(): void }[] = [];
  #position = 0;
  #isBusy = false;

  /** A write over zeros changes none of the file system's own data, which spares it a commit. */
  constructor(file: string) {
    const fd = openSync(file, 'w');
    for (let at = 0; at < JOURNAL_BYTES; at += PAGE.length) writeSync(fd, PAGE);
    fsyncSync(fd);
    closeSync(fd);
    this.#fd = openSync(file, constants.O_WRONLY | constants.O_DSYNC);
  }

  commit(bytes: Buffer, done: () => void): void {
    this.#waiting.push({ bytes, done });
    if (!this.#isBusy) setImmediate(() => this.#write());
    this.#isBusy = true;
  }

  #write(): void {
    const commits = this.#waiting.splice(0);
    const frame = Buffer.concat(commits.map(({ bytes }) => bytes));
    crc32(frame);
    if (this.#position + frame.length > JOURNAL_BYTES) this.#position = 0;
    write(this.#fd, frame, 0, frame.length, this.#position, (error) => {
      if (error) throw error;
      countDurableWrite();
      this.#position += frame.length;
      for (const { done } of commits) done();
      this.#isBusy = this.#waiting.length > 0;
      if (this.#isBusy) this.#write();
    });
  }
}

serveJob<ReplicaJob>(async ({ file, port, otherPorts }) => {
  const journal = new Journal(file);
  const readers = new Map<number, Send>();
  const unanswered: { readonly request: Buffer; readonly answer: Send }[] = [];
  /** How many of the unanswered requests each replica has made durable. This one is the last. */
  let durable = [...otherPorts, port].map(() => 0);
  let followers: Send[] | undefined;

  const advance = (replica: number): void => {
    durable[replica]!++;
    if (durable.includes(0)) return;
    durable = durable.map((count) => count - 1);
    const { request, answer } = unanswered.shift()!;
    answer(ACK);
    for (const [reader, parts] of Map.groupBy(partsIn(request, 1), (part) => part[0]!))
      readers.get(reader)?.(Buffer.concat(parts));
  };
  const onMessage = (request: Buffer, respond: Send): void => {
    if (request[0] === Kind.read) {
      readers.set(request[1]!, respond);
      respond(ACK);
    } else if (request[0] === Kind.push) journal.commit(request, () => respond(ACK));
    else {
      // By the first request, all nodes listen.
      followers ??= otherPorts.map((other, at) => connectTo(other, () => advance(at)));
      request[0] = Kind.push;
      unanswered.push({ request, answer: respond });
      for (const push of followers) push(request);
      journal.commit(request, () => advance(otherPorts.length));
    }
  };
  const serve = (call: ServerDuplexStream<Buffer, Buffer>): void => {
    const respond: Send = (message) => call.write(message);
    call.on('data', (request: Buffer) => onMessage(request, respond));
  };
  const server = new Server();
  server.register(PATH, serve, same, same, 'bidi');
  return await new Promise<never>((_, reject) => {
    server.bindAsync(`127.0.0.1:${port}`, ServerCredentials.createInsecure(), (error) =>
      error ? reject(error) : emit({ event: 'ready' }),
    );
  });
});
