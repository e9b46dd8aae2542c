import { ownGroupSettings } from '../../controller/settings/alter-group-configs.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { ConfigEntry, ConfigSource } from '../config-entry.ts';

export type GroupConfigSource = ConfigSource | 'group';

/** All settings of a group, which need not exist. `ofBroker` has the settings of this broker. */
export const describeGroupConfigs = (
  { groupConfigs }: MetadataImage,
  groupId: string,
  ofBroker: readonly ConfigEntry<string | null>[],
): ConfigEntry<string | null, GroupConfigSource>[] =>
  ownGroupSettings.map(({ key: name, default: builtIn, doc: documentation }) => {
    const own = groupConfigs.get(groupId)?.get(name);
    const synonyms = [
      ...(own === undefined ? [] : [{ name, value: own, source: 'group' } as const]),
      ...(ofBroker.find((entry) => entry.name === `group.${name}`)?.synonyms ?? []),
    ];
    const { value, source } = synonyms[0] ?? { value: `${builtIn}`, source: 'default' };
    return {
      name,
      value,
      type: 'INT',
      source,
      synonyms,
      isReadOnly: false,
      isSensitive: false,
      documentation,
    };
  });
