import { listPartitions } from '../../client/admin/partitions.ts';
import { unfinishedUpgrade } from '../../model/features.ts';
import { observer, STALE, stateOf } from '../../operations/observed.ts';
import { formatAddress } from '../../rpc/address.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';

export interface BrokerListOptions extends ConnectionOptions {
  readonly json?: boolean;
}

/** `varve broker list`: what each broker holds. */
export async function listBrokers(
  options: BrokerListOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors, signal } = context;
  await withClient(context, options, async (client) => {
    const admin = client.admin();
    const survey = await admin.surveyCluster({ signal });
    const known = await listPartitions(admin, { signal, withHidden: true });
    const partitions = known.map(observer(survey));
    const rows = survey.brokers.map((broker) => {
      const { nodeId, rack, isInService, isSilent, version = null, maxLevel = null } = broker;
      const replicas = partitions.filter(({ replicaIds }) => replicaIds.includes(nodeId)).length;
      const leads = partitions.filter(({ leaderId }) => leaderId === nodeId).length;
      // A controller would have fenced a silent broker, unless it still hears it.
      const inService = isInService && !(survey.isStale && isSilent);
      return {
        nodeId,
        address: formatAddress(broker),
        rack,
        inService,
        replicas,
        leads,
        state: stateOf(survey, broker, replicas),
        stale: survey.isStale,
        version,
        maxLevel,
        metadataVersion: survey.metadataVersion ?? null,
      };
    });
    if (survey.isStale) errors.tell(`warning: ${STALE}; see varve cluster health\n`);
    const unfinished = unfinishedUpgrade(survey.metadataVersion, survey.brokers);
    if (unfinished !== undefined) errors.tell(`warning: ${unfinished}\n`);
    if (options.json) {
      await output.writeJson(rows);
      return;
    }
    const cells = rows.map(
      ({ nodeId, address, rack, state, replicas, leads, version, maxLevel }) => [
        nodeId,
        address,
        state,
        replicas,
        leads,
        rack || '-',
        version ?? '-',
        maxLevel === null ? '-' : `${survey.metadataVersion} of ${maxLevel}`,
      ],
    );
    const head = ['BROKER', 'ADDRESS', 'STATE', 'REPLICAS', 'LEADS', 'RACK', 'VERSION', 'LEVEL'];
    await output.write(formatColumns(head, cells));
  });
}
