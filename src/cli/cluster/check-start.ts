import { secondsMistake } from '../../base/codec/schedule-input.ts';
import type { Client } from '../../client/main.ts';
import type { StartPosition } from '../arguments/start-position.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { LEADERS_TIMEOUT_MS } from './topic-offsets.ts';

/** An offset beyond the end would silently read nothing. It may have been meant as a time. */
export async function checkStart(
  topic: string,
  { from, partition: only }: { readonly from?: StartPosition; readonly partition?: number },
  client: Client,
  signal: AbortSignal,
): Promise<void> {
  if (typeof from !== 'object' || !('offset' in from)) return;
  const admin = client.admin();
  const { partitions } = await admin.describeTopic(topic, { signal });
  const asked = partitions.filter(({ partition }) => only === undefined || partition === only);
  const ends = await admin.listOffsets(
    asked.map(({ partition }) => ({ topic, partition, at: 'latest' })),
    { signal, timeoutMs: LEADERS_TIMEOUT_MS },
  );
  const last = Math.max(
    ...ends.map(({ offset, error }) => (error === undefined ? offset : Infinity)),
  );
  if (asked.length === 0 || from.offset <= last) return;
  throw new CommandError(
    ExitCode.refused,
    `${topic} ends at offset ${last}, before ${from.offset}; if that is a time, write ${from.offset * (secondsMistake('', from.offset) ? 1000 : 1)}ms`,
  );
}
