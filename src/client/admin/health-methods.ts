import { unskippedMs } from '../../env/test-time.ts';
import { isWarning, problem } from '../../model/problems.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import type { Admin } from '../api/admin.ts';
import type { Broker } from '../api/admin-cluster.ts';
import type { BrokerReports, HealthMethods } from '../api/admin-health.ts';
import { errorText } from '../error-text.ts';
import { VarveError } from '../errors.ts';
import { gatherFacts, seesWholeCluster } from '../health/facts.ts';
import { findProblems } from '../health/verdict.ts';
import type { AdminCalls } from './admin-calls.ts';
import { BRIEFLY } from './briefly.ts';

export function healthMethods(calls: AdminCalls, admin: Admin): HealthMethods {
  return {
    async checkHealth(options = {}) {
      calls.check('checkHealth', options);
      const isPartial = !(await seesWholeCluster(admin, options));
      const problems = findProblems(
        await gatherFacts(admin, unskippedMs(calls.env.clock), options),
      );
      return { isHealthy: problems.every(isWarning), isPartial, problems };
    },

    async listBrokerProblems(options = {}) {
      calls.check('listBrokerProblems', options);
      const { channels } = calls;
      const { brokers } = await admin.describeCluster(options);
      channels.learn(brokers);
      const ask = async ({ nodeId }: Broker): Promise<BrokerReports> => {
        try {
          const limits = { ...BRIEFLY, signal: options.signal };
          const report = await channels.callNode(
            nodeId,
            adminMethods.listBrokerProblems,
            {},
            limits,
          );
          return report as BrokerReports;
        } catch (error) {
          if (!VarveError.is(error) || options.signal?.aborted) throw error;
          if (error.code === 'UNSUPPORTED_VERSION') return { problems: [], waiting: [] };
          const missed = problem('not-checked', {
            cause: `the disk and the replicas of node ${nodeId} were not checked: ${errorText(error)}`,
            nextStep: 'check again, and read the log of that node',
            nodeIds: [nodeId],
          });
          return { problems: [missed], waiting: [] };
        }
      };
      const reports = await Promise.all(brokers.map(ask));
      return {
        problems: reports.flatMap(({ problems }) => problems),
        waiting: reports.flatMap(({ waiting }) => waiting),
      };
    },
  };
}
