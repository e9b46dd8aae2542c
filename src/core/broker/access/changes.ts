import type { Caller } from '../../../base/model/caller.ts';
import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import type { AuditLog } from '../../../base/telemetry/audit-log.ts';
import { whoIs } from './access-control.ts';

/**
 * What one item of a request is about to change. `settings` may hold a secret unless the change is
 * accepted.
 */
export type Change = Readonly<Record<string, unknown>> & { readonly settings?: object };

const MAX_SUBJECT = 16_384;
/** A failure needs no right, and the audit log keeps it for a minute to count its repeats. */
const MAX_FAILED_SUBJECT = 1_024;

/**
 * Writes a line for each item of a change.
 *
 * @param result what the use case has returned or thrown
 */
export function recordChanges(
  audit: Pick<AuditLog, 'record'>,
  caller: Caller,
  { action, isRoutine }: { readonly action: string; readonly isRoutine: boolean },
  changes: readonly Change[],
  result: unknown,
): void {
  const items = Array.isArray(result)
    ? result
    : (result as { results?: unknown[] } | undefined)?.results;
  changes.forEach((change, at) => {
    const outcome = outcomeOf(
      items?.length === changes.length ? items[at] : (items?.find(isFailed) ?? result),
    );
    // No setting that can change is a secret, but a request may try any.
    const settings =
      change.settings && (outcome === 'ok' ? change.settings : Object.keys(change.settings));
    const subject = bounded(
      { ...change, settings },
      outcome === 'ok' && !isRoutine ? MAX_SUBJECT : MAX_FAILED_SUBJECT,
    );
    audit.record(
      { event: 'change', ...whoIs(caller), action, subject, outcome },
      isRoutine || outcome !== 'ok',
    );
  });
}

/** A subject that is too large becomes the beginning of its JSON. */
function bounded(subject: object, maxLength: number): unknown {
  const text = JSON.stringify(subject);
  return text.length <= maxLength ? JSON.parse(text) : `${Buffer.from(text.slice(0, maxLength))}…`;
}

const isFailed = (item: unknown): boolean => outcomeOf(item) !== 'ok';

/**
 * Use cases tell an error as an exception, a `ProtocolError`, or a field `error` that holds one of
 * them.
 */
function outcomeOf(result: unknown): string {
  if (result instanceof Error && !(result instanceof ApiError))
    return Errors.UNKNOWN_SERVER_ERROR.name;
  if (typeof result !== 'object' || result === null) return 'ok';
  if ('error' in result) return outcomeOf(result.error);
  const { code, name, retriable } = result as Partial<ProtocolError>;
  return retriable === undefined || code === Errors.NONE.code ? 'ok' : name!;
}
