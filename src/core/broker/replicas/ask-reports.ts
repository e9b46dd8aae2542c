import { withTimeout } from '../../../base/env/abortable.ts';
import { ApiError } from '../../../base/model/errors.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { Report } from '../../controller/repair/situation.ts';
import type { BrokerServices } from '../broker-services.ts';

/** Shorter than a client waits for one broker. */
const WAIT_MS = 1_500;

/** What these brokers say of their disks and replicas. One that does not answer soon is left out. */
export async function askReports(
  { reports, timers, metadata }: Pick<BrokerServices, 'reports' | 'timers' | 'metadata'>,
  nodeIds: Iterable<NodeId>,
): Promise<Map<NodeId, Report>> {
  const { position } = metadata.image;
  const answers = await Promise.all(
    Array.from(new Set(nodeIds), async (nodeId) => {
      const ask = () => reports.at(nodeId).reportReplicas({ position });
      const response = await withTimeout(WAIT_MS, timers, ask, undefined).catch((error) => {
        if (!(error instanceof ApiError)) throw error;
      });
      return response ? [[nodeId, new Report(response)] as const] : [];
    }),
  );
  return new Map(answers.flat());
}
