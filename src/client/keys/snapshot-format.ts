import { wholeNumber } from '../options.ts';
import { revive, StateWriter } from '../replay/state-text.ts';

// A key has one value in the table, whatever entities save their states there. So an erasure by any
// version of client or broker reaches them all. Brokers read its first fields: see `snapshotHead`.
//
//   without names  {"topicId":…,"schema":1,"version":7,"hash":…,"tagged":false,"state":…}
//   with names     {"topicId":…,"schema":2^53,"version":LOWEST,"named":[{"name":…,"schema":…},…]}

/** No entity can have this schema, so a client that knows no names ignores the value. */
const NAMED = 2 ** 53;

/** The snapshot of one entity. */
export interface StoredSnapshot {
  /** Empty for an entity without a name. */
  readonly name: string;
  readonly schema: number;
  readonly version: number;
  /** Of the `apply` and `initial` that have made the state. A snapshot without one fits no entity. */
  readonly hash: number | undefined;
  readonly tagged: boolean;
  /** JSON. */
  readonly text: string;
}

/** @throws VarveError if the state would not be loaded as it is */
export function textOf(state: unknown): Pick<StoredSnapshot, 'tagged' | 'text'> {
  const writer = new StateWriter({ refusesRepeats: true });
  const text = [...writer.chunks(state)].join('');
  return { tagged: writer.hasTags, text };
}

export function encodeSnapshots(topicId: string, all: readonly StoredSnapshot[]): Buffer {
  const withField = (head: object, field: string): string =>
    `${JSON.stringify(head).slice(0, -1)},${field}}`;
  if (all.length === 1 && all[0]!.name === '') {
    const { schema, version, hash, tagged, text } = all[0]!;
    return Buffer.from(withField({ topicId, schema, version, hash, tagged }, `"state":${text}`));
  }
  const version = Math.min(...all.map((each) => each.version));
  const named = all.map(({ text, ...head }) => withField(head, `"state":${text}`));
  return Buffer.from(withField({ topicId, schema: NAMED, version }, `"named":[${named}]`));
}

/** A snapshot whose state is parsed JSON. */
export type ParsedSnapshot = Omit<StoredSnapshot, 'text'> & { readonly state: unknown };

/** The snapshots in a value, if they are of this store. Throws if it is malformed. */
export function parseSnapshots(value: Uint8Array | undefined, topicId: string): ParsedSnapshot[] {
  const saved = value && JSON.parse(Buffer.from(value).toString());
  if (saved?.topicId !== topicId) return [];
  const all: ParsedSnapshot[] = saved.schema === NAMED ? saved.named : [{ ...saved, name: '' }];
  return all.map(({ name, schema, version, hash, tagged, state }) => ({
    name,
    schema,
    version: wholeNumber('the version of a snapshot', version, { min: 0 }),
    hash,
    tagged,
    state,
  }));
}

export const stateOf = ({ tagged, state }: ParsedSnapshot): unknown =>
  tagged ? revive(state) : state;

export const asStored = ({ state, ...head }: ParsedSnapshot): StoredSnapshot => ({
  ...head,
  text: JSON.stringify(state),
});
