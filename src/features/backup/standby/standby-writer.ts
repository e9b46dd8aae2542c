import { randomId } from '../../../base/env/random-id.ts';
import { backupMethods } from '../../../base/rpc/api/services.ts';
import type { StandbyStep } from '../../../base/rpc/generated/varve/v1/backup.ts';
import type { Standby } from '../../../core/metadata/standby.ts';
import { type Cluster, type Snapshot, StaleError } from '../cluster.ts';

/** Keeps a request well below the limits of its decoder and of an entry of the metadata log. */
const ITEMS_PER_REQUEST = 2_000;

/** Another command has changed the standby, so this one must read it again. */
export class OvertakenError extends StaleError {
  constructor() {
    super('another "varve backup restore" has changed this standby meanwhile; run only one');
  }
}

/** Changes a standby for as long as no other command has. Its methods throw `OvertakenError`. */
export class StandbyWriter {
  readonly #cluster: Cluster;
  #state: Standby;

  constructor(cluster: Cluster, state: Standby) {
    this.#cluster = cluster;
    this.#state = state;
  }

  get state(): Standby {
    return this.#state;
  }

  async snapshot(): Promise<Snapshot> {
    const snapshot = await this.#cluster.snapshot();
    if (snapshot.image.standby?.revision !== this.#state.revision) throw new OvertakenError();
    return snapshot;
  }

  /** Many steps take several requests. The first one stores the changes of the state. */
  async change(changes: Partial<Standby>, all: readonly StandbyStep[] = []): Promise<void> {
    for (const steps of inRequests(all)) {
      const standby = { ...this.#state, ...changes, revision: randomId(this.#cluster.env.random) };
      const request = { expectedRevision: this.#state.revision, standby, steps };
      const { changed } = await this.#cluster.callAny(backupMethods.changeStandby, request);
      if (!changed) throw new OvertakenError();
      this.#state = standby;
    }
  }
}

/** At least one. */
function* inRequests(steps: readonly StandbyStep[]): Iterable<StandbyStep[]> {
  let [some, items] = [[] as StandbyStep[], 0];
  for (const step of steps) {
    const { partitionCount = 0, configs = {} } = step.topic ?? {};
    const own = 4 + partitionCount + Object.keys(configs).length;
    if (items > 0 && items + own > ITEMS_PER_REQUEST) {
      yield some;
      [some, items] = [[], 0];
    }
    some.push(step);
    items += own;
  }
  yield some;
}
