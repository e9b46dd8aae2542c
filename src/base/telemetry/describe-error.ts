/**
 * An error as plain data for a log line: type, message, stack, own fields and causes. The error
 * itself, which may be frozen, is not changed. Other values are returned as they are.
 */
export function describeError(value: unknown): unknown {
  return describe(value, new Set());
}

function describe(value: unknown, within: ReadonlySet<unknown>): unknown {
  if (!isErrorLike(value)) return value;
  // An error can be its own cause.
  if (within.has(value)) return value.message;
  const inside = new Set([...within, value]);
  const { message, stack, cause, errors } = value;
  const about: Record<string, unknown> = { type: value.constructor?.name, message, stack };
  if (Array.isArray(errors)) about['errors'] = errors.map((error) => describe(error, inside));
  if (cause !== undefined) about['cause'] = describe(cause, inside);
  for (const [key, field] of Object.entries(value)) about[key] ??= describe(field, inside);
  return about;
}

interface ErrorLike {
  readonly message: string;
  readonly stack?: unknown;
  readonly cause?: unknown;
  readonly errors?: unknown;
}

const isErrorLike = (value: unknown): value is ErrorLike =>
  typeof value === 'object' &&
  value !== null &&
  'message' in value &&
  typeof value.message === 'string';
