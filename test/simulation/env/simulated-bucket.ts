import type { Timers } from '../../../src/base/env/ports.ts';
import { type Expiry, type Store, StoreError } from '../../../src/base/object-store/store.ts';
import type { Scheduler } from './scheduler.ts';

export interface BucketRequest {
  readonly nodeId: number;
  readonly operation: 'get' | 'put' | 'list' | 'remove';
  readonly name: string;
}

export interface BucketFate {
  /** When the request takes effect, also if its sender has died. Infinite for one that hangs. */
  readonly afterMs?: number;
  /**
   * `request`: it fails without effect. `answer`: it takes effect, and fails. `connection`: it fails
   * at once, and takes effect later.
   */
  readonly loses?: 'request' | 'answer' | 'connection';
}

const ONE_WAY_MS = 5;

/** A bucket on virtual time that many nodes share. */
export class SimulatedBucket {
  readonly objects = new Map<
    string,
    { bytes: Uint8Array; modifiedMs: number; isArchived?: boolean }
  >();
  /** Asked at each request. */
  fateOf: (request: BucketRequest) => BucketFate | undefined = () => undefined;
  /** Told when a write or a removal has taken effect. */
  onChanged: (request: BucketRequest) => void = () => {};
  onListed: (folder: string, after: string) => void = () => {};
  /** The lifecycle rules. */
  expiryOf: ((name: string) => Expiry | undefined) | undefined;
  /** If set when a node starts, its store has rules, and this says whether it may read them. */
  hidesRules: boolean | undefined;

  /** As one process sees it. */
  storeOf(
    nodeId: number,
    scheduler: Scheduler,
    { timers, clock }: { timers: Timers; clock: { wallMs(): number } },
  ): Store {
    const { objects } = this;
    const onListed = (folder: string, after: string) => this.onListed(folder, after);
    const send = <T>(operation: BucketRequest['operation'], name: string, effect: () => T) =>
      new Promise<T>((resolve, reject) => {
        const { afterMs = ONE_WAY_MS, loses } = this.fateOf({ nodeId, operation, name }) ?? {};
        if (afterMs === Number.POSITIVE_INFINITY) return;
        const fail = () => reject(new StoreError('the bucket does not answer'));
        if (loses === 'connection') timers.after(ONE_WAY_MS, fail);
        scheduler.after(afterMs, () => {
          const result = loses === 'request' ? undefined : effect();
          if (loses !== 'request' && (operation === 'put' || operation === 'remove'))
            this.onChanged({ nodeId, operation, name });
          timers.after(ONE_WAY_MS, loses ? fail : () => resolve(result!));
        });
      });
    return {
      location: 'the simulated bucket',
      put(name, bytes) {
        const object = { bytes: Uint8Array.from(bytes), modifiedMs: clock.wallMs() };
        return send('put', name, () => void objects.set(name, object));
      },
      get: (name, { range } = {}) =>
        send('get', name, () =>
          objects.get(name)?.bytes.slice(range?.start, range && range.start + range.length),
        ),
      async *list(folder, _signal, { after = '' } = {}) {
        onListed(folder, after);
        yield* await send('list', folder, () =>
          [...objects.keys()]
            .filter((name) => name.startsWith(folder) && name > folder + after)
            .map((name) => ({
              ...objects.get(name)!,
              name,
              bytes: objects.get(name)!.bytes.length,
            })),
        );
      },
      expiryOf: async (name) => this.expiryOf && send('get', name, () => this.expiryOf?.(name)),
      ...(this.hidesRules !== undefined && {
        hidesRules: () => send('get', '?lifecycle', () => this.hidesRules === true),
      }),
      remove: (name) => send('remove', name, () => void objects.delete(name)),
    };
  }

  /** The objects as they are now. Its calls take no time. */
  readOnlyCopy(): Store {
    const objects = new Map(this.objects);
    const refuse = () => Promise.reject(new Error('the copy is read-only'));
    return {
      location: 'the old bucket',
      put: refuse,
      remove: refuse,
      get: async (name, { range } = {}) =>
        objects.get(name)?.bytes.slice(range?.start, range && range.start + range.length),
      async *list(folder) {
        for (const [name, { bytes, modifiedMs }] of objects)
          if (name.startsWith(folder)) yield { name, bytes: bytes.length, modifiedMs };
      },
    };
  }

  /** The names that have this text, in order. */
  names(part = ''): string[] {
    return [...this.objects.keys()].filter((name) => name.includes(part)).sort();
  }
}
