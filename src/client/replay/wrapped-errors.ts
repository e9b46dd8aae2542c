/** These bound the search, as an error may also hold a query's parameters. */
const MAX_ERRORS = 32;
const MAX_VALUES = 64;

/** Also true for an error of another realm, as under Jest. */
const isError = (value: unknown): boolean =>
  value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';

/** The values of an error, an array or a plain object. It runs no getter. */
function valuesOf(holder: unknown): unknown[] {
  if (Array.isArray(holder)) return holder.slice(0, MAX_VALUES);
  if (!isError(holder) && Object(holder).constructor?.name !== 'Object') return [];
  return Object.getOwnPropertyNames(holder ?? {})
    .slice(0, MAX_VALUES)
    .map((name) => Object.getOwnPropertyDescriptor(holder, name)?.value);
}

/**
 * An error and all that it wraps. Libraries keep the driver's error under names of their own, such
 * as `parent`, `errors[0]` or `meta.driverAdapterError`, so any error up to two steps away counts.
 * Other objects count only as a `cause`: a row with a field `code` says nothing about the failure.
 */
export function withCauses(error: unknown): Record<string, unknown>[] {
  const found = new Set<unknown>([error]);
  for (const each of found) {
    const values = valuesOf(each);
    const wrapped = [...values, ...values.flatMap(valuesOf)].filter(isError);
    for (const cause of [Object(each).cause, ...wrapped])
      if (cause && found.size < MAX_ERRORS) found.add(cause);
  }
  return Array.from(found, (each) => Object(each));
}
