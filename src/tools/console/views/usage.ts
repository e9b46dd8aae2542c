import type { LogExtent } from '../../../client/admin/measure-logs.ts';
import type { GroupDescription } from '../../../client/api/admin-groups.ts';
import type { Lag, Usage } from '../api.ts';

export const usageOf = (log: LogExtent | undefined, rate: number | null): Usage => ({
  records: log === undefined ? null : log.logEndOffset - log.logStartOffset,
  bytes: log?.sizeBytes ?? null,
  rate,
  missing: log === undefined ? 1 : 0,
});

export const totalOf = (parts: readonly Usage[]): Usage => ({
  records: sumOf(parts.map(({ records }) => records)),
  bytes: sumOf(parts.map(({ bytes }) => bytes)),
  rate: sumOf(parts.map(({ rate }) => rate)),
  missing: parts.reduce((sum, { missing }) => sum + missing, 0),
});

export const lagOf = ({ partitions }: GroupDescription): Lag => ({
  lag: sumOf(partitions.map(({ lag }) => (lag < 0 ? null : lag))),
  missing: partitions.filter(({ offset, lag }) => offset >= 0 && lag < 0).length,
});

/** The sum of the known values; `null` if all are unknown. */
function sumOf(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null);
  return known.length === 0 && values.length > 0 ? null : known.reduce((a, b) => a + b, 0);
}
