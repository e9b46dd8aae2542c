import { readFileSync } from 'node:fs';
import type { RecordHeader } from '../../src/client/main.ts';

/** `small`: flights of about 50 B. `large`: earthquakes of about 700 B. Both are of vega-datasets. */
export const INPUT_NAMES = ['small', 'large'] as const;
export type InputName = (typeof INPUT_NAMES)[number];

/** A record, in each form that an interface takes. */
export interface Item {
  readonly key: string;
  readonly json: unknown;
  /** The text of `json`. */
  readonly value: Buffer;
  readonly headers?: readonly RecordHeader[];
}

/** Enough records that the start of a reader or a command is a small part of its work. */
export function itemsOf(input: InputName): Item[] {
  const [values, count] =
    input === 'small'
      ? [dataset<unknown[]>('flights-200k'), 200_000]
      : [dataset<{ features: unknown[] }>('earthquakes').features, 50_000];
  return Array.from({ length: count }, (_, at) => {
    const json = values[at % values.length];
    return { key: `key-${at}`, json, value: Buffer.from(JSON.stringify(json)) };
  });
}

function dataset<T>(name: string): T {
  const file = new URL(`../../node_modules/vega-datasets/data/${name}.json`, import.meta.url);
  return JSON.parse(readFileSync(file, 'utf8'));
}
