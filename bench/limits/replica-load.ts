import { type OpenCommits, readerOf, runCommits, type TextRecord } from '../load/commits.ts';
import type { LoadJob } from '../load/job.ts';
import { serveJob } from '../run/worker.ts';
import {
  connectTo,
  Kind,
  NO_READER,
  partOf,
  partsIn,
  type Send,
  valuesIn,
} from './replica-wire.ts';

/** The works `commits` and `latency` on the nodes of `replica.ts`. */
export interface ReplicaLoadJob extends LoadJob {
  readonly ports: readonly number[];
}

/** Has one request under way, and gathers the records for the next. */
class Leader {
  readonly #job: LoadJob;
  readonly #send: Send;
  #records: TextRecord[] = [];
  #next = Promise.withResolvers<void>();
  #onAck: (() => void) | undefined;

  constructor(port: number, job: LoadJob) {
    this.#job = job;
    this.#send = connectTo(port, () => {
      this.#onAck!();
      this.#onAck = undefined;
      this.#flush();
    });
  }

  commit(records: readonly TextRecord[]): Promise<void> {
    const { promise } = this.#next;
    this.#records.push(...records);
    this.#flush();
    return promise;
  }

  #flush(): void {
    if (this.#onAck !== undefined || this.#records.length === 0) return;
    const byPartition = Map.groupBy(this.#records.splice(0), ({ partition }) => partition);
    const parts = Array.from(byPartition, ([partition, records]) =>
      partOf(
        this.#job.clients === 0 ? NO_READER : readerOf(partition, this.#job),
        records.map(({ value }) => value),
      ),
    );
    this.#onAck = this.#next.resolve;
    this.#next = Promise.withResolvers();
    this.#send(Buffer.concat([Buffer.of(Kind.produce), ...parts]));
  }
}

const read = (port: number, reader: number, onRecord: (value: string) => void): Promise<void> =>
  new Promise((ready) => {
    const send = connectTo(port, (message) => {
      if (message.length === 1) ready();
      else for (const value of partsIn(message, 0).flatMap(valuesIn)) onRecord(value);
    });
    send(Buffer.of(Kind.read, reader));
  });

const opening =
  (ports: readonly number[]): OpenCommits =>
  async (job, onRecord) => {
    for (let reader = 0; reader < job.clients; reader++)
      await Promise.all(ports.map((port) => read(port, reader, onRecord)));
    const leaders = ports.map((port) => new Leader(port, job));
    const send = (records: readonly TextRecord[]): Promise<unknown> => {
      const byLeader = Map.groupBy(records, ({ partition }) => partition % leaders.length);
      return Promise.all(Array.from(byLeader, ([at, own]) => leaders[at]!.commit(own)));
    };
    if (!job.isTransactional) return send;
    // The coordinator stores that the partition takes part, and then the decision. Nobody waits for
    // the marker.
    return async (records) => {
      const coordinator = leaders.at(-1)!;
      await coordinator.commit(records);
      await send(records);
      await coordinator.commit(records);
      void send(records);
    };
  };

serveJob<ReplicaLoadJob>((job) => runCommits(job, opening(job.ports)));
