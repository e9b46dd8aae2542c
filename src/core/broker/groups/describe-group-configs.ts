import { ownGroupSettings } from '../../controller/settings/alter-group-configs.ts';
import { QUEUE_SETTINGS, shareSettings } from '../../controller/settings/share-settings.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { deadLettersOf } from '../../metadata/queues.ts';
import { type ConfigEntry, type ConfigSource, configTypeOf } from '../configs/config-entry.ts';

export type GroupConfigSource = ConfigSource | 'group';

/** All settings of a group, which need not exist. `ofBroker` has the settings of this broker. */
export const describeGroupConfigs = (
  image: MetadataImage,
  groupId: string,
  ofBroker: readonly ConfigEntry<string | null>[],
): ConfigEntry<string | null, GroupConfigSource>[] =>
  ownGroupSettings.map((declared) => {
    const { key: name, default: builtIn, doc: documentation } = declared;
    const own = ownText(image, groupId, name);
    const synonyms = [
      ...(own === undefined ? [] : [{ name, value: own, source: 'group' } as const]),
      ...(ofBroker.find((entry) => entry.name === `group.${name}`)?.synonyms ?? []),
    ];
    const { value, source } = synonyms[0] ?? { value: `${builtIn}`, source: 'default' };
    return {
      name,
      value,
      type: configTypeOf(declared),
      source,
      synonyms,
      isReadOnly: false,
      isSensitive: false,
      documentation,
    };
  });

/** A queue has the values in force, wherever they came from. */
function ownText(image: MetadataImage, groupId: string, key: string): string | undefined {
  const given = image.groupConfigs.get(groupId)?.get(key);
  const name = QUEUE_SETTINGS.find((each) => shareSettings[each].key === key);
  const value = name && image.queues.get(groupId)?.[name];
  if (name === undefined || value === undefined) return given;
  const builtIn = name === 'deadLetters' ? deadLettersOf(groupId) : shareSettings[name].default;
  return value === builtIn && given === undefined ? undefined : `${value}`;
}
