import { type Setting, setting } from '../../../base/config/setting.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';

/** A node has one data directory, so only `*` of Kafka's values (KIP-1066) applies. */
const ALL = '*';

/** Set only in the metadata: the controller does not know a node's startup settings. */
export const cordonSetting: Setting<readonly string[]> = setting.list({
  key: 'cordoned.log.dirs',
  default: [],
  values: [ALL],
  doc: 'With *, the controller places no new replicas on this broker, unless a new topic needs it. A drain sets it.',
});

export const isCordoned = ({ brokerConfigs }: MetadataImage, nodeId: NodeId): boolean =>
  brokerConfigs.get(nodeId)?.get(cordonSetting.key) === ALL;

/** The records that cordon a broker; none if it is cordoned. */
export const cordon = (image: MetadataImage, nodeId: NodeId): MetadataRecord[] =>
  isCordoned(image, nodeId)
    ? []
    : [{ type: 'broker-config', nodeId, key: cordonSetting.key, value: ALL }];

/** A hint for a "too few brokers" error. It names a broker that only its cordon rules out. */
export function cordonHint(image: MetadataImage, holders: readonly NodeId[]): string {
  const found = [...image.brokers.values()].find(
    (broker) =>
      !holders.includes(broker.nodeId) && isActive(broker) && isCordoned(image, broker.nodeId),
  );
  if (found === undefined) return '';
  return `; broker ${found.nodeId} is drained, and counts again after "varve config unset ${cordonSetting.key} --node ${found.nodeId}"`;
}
