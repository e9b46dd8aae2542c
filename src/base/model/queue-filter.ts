/** Which records are jobs. All its conditions must hold, and one item of a list is enough. */
export interface QueueFilter {
  readonly keys: readonly string[];
  readonly headers: readonly { readonly name: string; readonly values: readonly string[] }[];
}

/** The accepted values by the name of a header. Null stands for the key. */
type Conditions = Map<string | null, readonly string[]>;

function conditionsOf({ keys, headers }: QueueFilter): Conditions {
  const conditions: Conditions = new Map(headers.map(({ name, values }) => [name, values]));
  return keys.length > 0 ? conditions.set(null, keys) : conditions;
}

/** The same for filters that differ only in the order of their lists. */
export const canonicalFilter = (filter: QueueFilter): string =>
  Array.from(conditionsOf(filter), ([name, values]) =>
    JSON.stringify([name, [...new Set(values)].sort()]),
  )
    .sort()
    .join();

/** Whether `wide` takes every record that `narrow` takes. It may say false for unusual patterns. */
export const covers = (wide: QueueFilter, narrow: QueueFilter): boolean =>
  stricterConditions(wide, narrow).length === 0;

/** The filter that takes exactly the records of both; undefined if no filter can say that. */
export function unionOf(a: QueueFilter, b: QueueFilter): QueueFilter | undefined {
  if (covers(a, b)) return a;
  if (covers(b, a)) return b;
  const differing = new Set([...stricterConditions(a, b), ...stricterConditions(b, a)]);
  if (differing.size > 1) return undefined;
  const others = conditionsOf(b);
  const joined = (name: string | null, values: readonly string[]): string[] => [
    ...new Set([...values, ...(others.get(name) ?? [])]),
  ];
  return {
    keys: joined(null, a.keys),
    headers: a.headers.map(({ name, values }) => ({ name, values: joined(name, values) })),
  };
}

/** The conditions by which `filter` leaves out records that `other` takes. */
function stricterConditions(filter: QueueFilter, other: QueueFilter): (string | null)[] {
  const others = conditionsOf(other);
  return [...conditionsOf(filter)].flatMap(([name, values]) => {
    const takes = (value: string): boolean =>
      values.some((own) => own === value || (name === null && coversPattern(own, value)));
    return others.get(name)?.every(takes) ? [] : [name];
  });
}

/** Knows only the usual case: `eu.*` covers each pattern that begins with `eu.`. */
const coversPattern = (wide: string, narrow: string): boolean =>
  /^[^\\]*\*$/.test(wide) && narrow.startsWith(wide.slice(0, -1));
