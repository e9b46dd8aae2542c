import { ID_HEADER, LATEST_HEADER, TICK_HEADER } from '../../../core/records/tick-headers.ts';
import { keyHashOf } from './busy-key.ts';

/** With more schedules that have unfinished ticks in one partition, the further ones skip none. */
const MAX_SCHEDULES = 50_000;

/** A tick of a schedule with `missed: 'latest'`. */
export interface Tick {
  /** Stands for its id and its key. A job that only has a tick's headers usually has another key. */
  readonly schedule: string;
  readonly offset: number;
  readonly tickMs: number;
}

export interface HeaderRecord {
  readonly offset: number;
  readonly key?: Uint8Array | null | undefined;
  readonly headers: readonly {
    readonly key: string;
    readonly value?: Uint8Array | null | undefined;
  }[];
}

/** Undefined for any other record. A schedule puts its headers last. */
export function tickOf(record: HeaderRecord, topicId: string): Tick | undefined {
  const { headers, offset } = record;
  if (headers.at(-3)?.key !== LATEST_HEADER) return undefined;
  const [latest, id, time] = headers.slice(-3);
  if (id!.key !== ID_HEADER || time!.key !== TICK_HEADER) return undefined;
  if (textOf(latest!.value) !== topicId) return undefined;
  const schedule = [id!.value, record.key].map((bytes) => bytes && keyHashOf(bytes)).join();
  return { schedule, offset, tickMs: Number(textOf(time!.value)) };
}

const textOf = (bytes: Uint8Array | null | undefined): string =>
  Buffer.from(bytes ?? []).toString();

/** The last tick of each schedule that was seen in a partition. */
export class NewestTicks {
  readonly #bySchedule = new Map<string, Tick>();

  add(tick: Tick): void {
    const known = this.#bySchedule.get(tick.schedule);
    if (known === undefined ? this.#bySchedule.size < MAX_SCHEDULES : known.offset < tick.offset)
      this.#bySchedule.set(tick.schedule, tick);
  }

  /** A copy of this tick, or of an older one, does not replace it. */
  replaces({ schedule, offset, tickMs }: Tick): boolean {
    const newest = this.#bySchedule.get(schedule);
    return newest !== undefined && newest.offset > offset && newest.tickMs > tickMs;
  }

  forgetBefore(startOffset: number): void {
    for (const { schedule, offset } of this.#bySchedule.values())
      if (offset < startOffset) this.#bySchedule.delete(schedule);
  }
}
