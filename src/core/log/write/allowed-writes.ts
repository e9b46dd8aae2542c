import { Errors } from '../../../base/model/errors.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { markersIn } from '../../records/erase-marker.ts';
import type { TopicLogConfig } from '../topic-config.ts';
import type { LedOrigin } from './append-check.ts';

export const INCOMPLETE_COPY: Refusal = {
  error: Errors.POLICY_VIOLATION,
  detail:
    'the event store is still being filled (copy.incomplete); if "varve events copy" or "varve events import" was interrupted, run it again',
};

const ONLY_APPENDS: Refusal = {
  error: Errors.POLICY_VIOLATION,
  detail:
    'the topic has allowed.writes=appends, so it refuses producers; write with the `append` of an event store or the `put` of a table, or set allowed.writes=all',
};

const ONLY_ERASURES: Refusal = {
  error: Errors.POLICY_VIOLATION,
  detail:
    'the event store is closed, and takes only erasures (allowed.writes=erasures); write to its copy, or set allowed.writes=appends',
};

const CLOSED: Refusal = {
  error: Errors.POLICY_VIOLATION,
  detail:
    'the event store is closed (allowed.writes=none); write to its copy, or set allowed.writes=appends. To erase a key, erase it in the copy, and here with allowed.writes=erasures',
};

/** Why the settings of a topic keep these sound batches out; null if they do not. */
export function checkWriter(
  batches: readonly BatchView[],
  { allowedWrites = 'all', isIncompleteCopy = false }: TopicLogConfig,
  origin: LedOrigin,
): Refusal | null {
  // A marker only ends what was let in before.
  if (origin === 'copy' || origin === 'coordinator') return null;
  if (isIncompleteCopy) return INCOMPLETE_COPY;
  switch (allowedWrites) {
    case 'all':
      return null;
    case 'appends':
      return origin === 'append' || origin === 'shared' ? null : ONLY_APPENDS;
    case 'erasures':
      return batches.every((each) => markersIn(each).length === each.recordCount)
        ? null
        : ONLY_ERASURES;
    case 'none':
      return CLOSED;
  }
}
