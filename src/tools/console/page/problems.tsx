import type { VNode } from 'preact';
import { counted } from '../../../base/model/quantities.ts';
import type { ClusterHealth } from '../../../client/api/admin-health.ts';
import { Badge, Notice } from './components.tsx';
import { capital } from './format.ts';
import { href } from './route.ts';

/** Each queue can have problems of its own, and they must not bury the page. */
const SHOWN_MAX = 20;

export function Verdict({
  isHealthy,
  isPartial,
  problems,
  failingQueues,
}: ClusterHealth & { failingQueues: number }): VNode {
  if (!isHealthy) return <Badge tone="bad">{counted(problems.length, 'problem')}</Badge>;
  if (problems.length > 0) return <Badge tone="warn">{counted(problems.length, 'warning')}</Badge>;
  if (failingQueues > 0)
    return <Badge tone="warn">{counted(failingQueues, 'failing queue')}</Badge>;
  return <Badge tone="good">{isPartial ? 'Your topics are healthy' : 'Healthy'}</Badge>;
}

export const Problems = ({ problems }: ClusterHealth): VNode => (
  <>
    {problems.slice(0, SHOWN_MAX).map(({ kind, severity, cause, nextStep }, at) => (
      <Notice key={`${kind} ${at}`} tone={severity === 'warning' ? 'warn' : 'bad'}>
        <b>{capital(severity)}:</b> {cause}.
        <small>
          {capital(nextStep)}.{' '}
          {kind === 'transaction-overdue' && <a href={href('transactions')}>Show transactions</a>}
        </small>
      </Notice>
    ))}
    {problems.length > SHOWN_MAX && (
      <p class="note">
        <code>varve cluster health</code> lists {problems.length - SHOWN_MAX} more.
      </p>
    )}
  </>
);
