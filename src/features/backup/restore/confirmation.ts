import { unconfirmed } from '../../../base/model/confirmation.ts';
import { varveErrorOf } from '../../../client/errors.ts';
import { exposuresOf } from './exposure.ts';
import type { Facts } from './inspect-target.ts';
import { restoredConfigs } from './topic-configs.ts';

const SHOWN_LOSSES = 3;

/**
 * Refuses to bring a topic back more open or shorter-lived than it was. A dry run only warns.
 *
 * @throws VarveError POLICY_VIOLATION
 */
export function checkConfirmed(facts: Facts): void {
  const { options, selection } = facts;
  if (options.force || options.isDryRun) return;
  const losses = [
    ...exposuresOf(facts),
    ...selection.topics.map((topic) => restoredConfigs(facts, topic).loss),
  ].filter(Boolean);
  if (losses.length === 0) return;
  const more = losses.length > SHOWN_LOSSES ? '; and so on, as --dry-run shows' : '';
  const { error, detail } = unconfirmed(losses.slice(0, SHOWN_LOSSES).join('. Also, ') + more);
  throw varveErrorOf(error, detail);
}
