import type { Series } from '../api.ts';

const SPAN_MS = 15 * 60_000;
const SERIES_MAX = 5_000;

/** The values of the last minutes, by name. When it is full, further names get no series. */
export class History {
  readonly #series = new Map<string, [number[], (number | null)[]]>();

  add(name: string, timeMs: number, value: number | null): void {
    if (!this.#series.has(name) && this.#series.size < SERIES_MAX) this.#series.set(name, [[], []]);
    const [times, values] = this.#series.get(name) ?? [[], []];
    // The wall clock may have been set back, and a chart needs rising times.
    if (timeMs <= (times.at(-1) ?? -1)) return;
    if (value === null && times.length === 0) return;
    times.push(timeMs);
    values.push(value);
    while (times[0]! < timeMs - SPAN_MS) {
      times.shift();
      values.shift();
    }
  }

  of(name: string): Series {
    return this.#series.get(name) ?? [[], []];
  }

  keepOnly(names: ReadonlySet<string>): void {
    for (const name of this.#series.keys()) if (!names.has(name)) this.#series.delete(name);
  }
}
