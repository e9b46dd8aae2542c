import type { RecordHeader } from '../core/records/record.ts';

// `{ ...record, topic }` and `{ ...record, partition: 3 }` have the same fields. To tell them
// apart, a record that was read notes its partition on its list of headers, which a spread passes
// on. A field of the record itself would show in logs and in comparisons.

type Headers = readonly RecordHeader[];

class Given {
  constructor(target: object) {
    // biome-ignore lint/correctness/noConstructorReturn: a subclass adds its private field to it
    return target;
  }
}

/** Its private field is invisible, like an entry of a WeakMap, and costs far less. */
class Origin extends Given {
  readonly #partition: number;

  constructor(headers: Headers, partition: number) {
    super(headers);
    this.#partition = partition;
  }

  static of(headers: object): number | undefined {
    return #partition in headers ? headers.#partition : undefined;
  }
}

/** By partition. */
const empty: Headers[] = [];

/** The headers for a record of this partition. A list that is not empty must be a new one. */
export function withOrigin(headers: Headers, partition: number): Headers {
  if (headers.length > 0) return new Origin(headers, partition) as unknown as Headers;
  empty[partition] ??= Object.freeze(new Origin([], partition)) as unknown as Headers;
  return empty[partition];
}

/** The partition that the record with these headers was read from, if it was. */
export const originOf = (headers: unknown): number | undefined =>
  Array.isArray(headers) ? Origin.of(headers) : undefined;
