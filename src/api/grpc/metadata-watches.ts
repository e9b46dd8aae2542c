import { PeriodicTask } from '../../base/env/periodic-task.ts';
import type { Timers } from '../../base/env/ports.ts';
import type { ApiError } from '../../base/model/errors.ts';
import { rpcStatusOf } from '../../base/rpc/error-message.ts';
import type { WatchMetadataResponse } from '../../base/rpc/generated/varve/v1/watch.ts';
import type { TypedStream, TypedStreamEvents } from '../../base/rpc/method.ts';
import type { UseCases } from '../broker-api.ts';

/** A burst of changes costs each client one response in this time. */
const CHECK_MS = 250;
const CHECKS_PER_HEARTBEAT = 4;

interface Watch {
  readonly stream: TypedStream<WatchMetadataResponse>;
  readonly broker: Pick<UseCases, 'metadataPosition'>;
  position: number | undefined;
  /** False while the client does not read. */
  mayWrite: boolean;
}

/** All `WatchMetadata` streams of a broker. They share one timer. */
export class MetadataWatches {
  readonly #watches = new Set<Watch>();
  readonly #task: PeriodicTask;
  #checks = 0;

  constructor(timers: Timers) {
    this.#task = new PeriodicTask(
      { timers },
      {
        name: 'tell watchers of the metadata',
        intervalMs: CHECK_MS,
        run: () => this.#check(),
        isNeeded: () => this.#watches.size > 0,
      },
    );
  }

  open(
    stream: Watch['stream'],
    broker: Watch['broker'],
  ): TypedStreamEvents<unknown> & { shutdown(reason: ApiError): void } {
    const watch: Watch = { stream, broker, position: undefined, mayWrite: true };
    this.#watches.add(watch);
    this.#task.start();
    tell(watch, true);
    return {
      onMessage() {},
      onDrain() {
        watch.mayWrite = true;
      },
      onEnd: () => this.#watches.delete(watch) && stream.end(),
      shutdown: (reason) => this.#watches.delete(watch) && stream.fail(rpcStatusOf(reason)),
      onClose: () => this.#watches.delete(watch),
    };
  }

  #check(): void {
    const isHeartbeat = ++this.#checks % CHECKS_PER_HEARTBEAT === 0;
    for (const watch of this.#watches) tell(watch, isHeartbeat);
  }
}

function tell(watch: Watch, isDue: boolean): void {
  const position = watch.broker.metadataPosition();
  if (!watch.mayWrite || (!isDue && position === watch.position)) return;
  watch.position = position;
  watch.mayWrite = watch.stream.send({ position });
}
