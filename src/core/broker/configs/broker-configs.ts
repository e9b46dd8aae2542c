import type { SettingValue } from '../../../base/config/setting-values.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import {
  alterableSettings,
  metadataOnlySettings,
} from '../../controller/settings/alter-broker-configs.ts';
import { takenValue } from '../../controller/settings/node-files.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { type ConfigEntry, type ConfigSynonym, configTypeOf, shownValue } from './config-entry.ts';

/** All settings of a broker, sorted by key. */
export const describeBrokerConfigs = (
  settings: readonly SettingValue[],
  image: MetadataImage,
  nodeId: NodeId,
): ConfigEntry<string | null>[] =>
  [
    ...settings,
    ...metadataOnlySettings.map((declared) => ({
      declared,
      value: declared.format(declared.default),
    })),
  ]
    .sort((a, b) => (a.declared.key < b.declared.key ? -1 : 1))
    .map((setting) => {
      const { key } = setting.declared;
      return describe(
        { ...setting, value: takenValue(image, key) ?? setting.value },
        image.brokerConfigs.get(null)?.get(key),
        image.brokerConfigs.get(nodeId)?.get(key),
      );
    });

function describe(
  { declared, value: atStart }: SettingValue,
  ofCluster: string | undefined,
  ofNode: string | undefined,
): ConfigEntry<string | null> {
  const { key: name, isSecret, doc: documentation } = declared;
  const builtIn = declared.format(declared.default);
  const shown = (value: string): string | null => (isSecret ? null : shownValue(value));
  const synonyms: ConfigSynonym[] = [{ name, value: shown(builtIn), source: 'default' }];
  if (atStart !== builtIn) synonyms.unshift({ name, value: shown(atStart), source: 'broker' });
  if (ofCluster !== undefined)
    synonyms.unshift({ name, value: shown(ofCluster), source: 'cluster' });
  if (ofNode !== undefined) synonyms.unshift({ name, value: shown(ofNode), source: 'node' });
  return {
    name,
    value: synonyms[0]!.value,
    type: configTypeOf(declared),
    source: synonyms[0]!.source,
    synonyms,
    isReadOnly: !Object.values(alterableSettings).includes(declared),
    isSensitive: isSecret,
    documentation,
  };
}
