import { partsOf } from '../../../client/cluster/leader-calls.ts';
import { BackupError } from '../../backup/errors.ts';
import type { Responses } from './calls.ts';
import { check } from './errors.ts';
import type { Kafka } from './kafka.ts';

export type Entry = Responses['describeConfigs']['results'][number]['configs'][number];

const TOPIC_RESOURCE = 2;

/** All settings of these topics in Kafka, also the defaults. */
export async function describeConfigs(
  kafka: Kafka,
  names: readonly string[],
): Promise<Map<string, readonly Entry[]>> {
  const all = new Map<string, readonly Entry[]>();
  for (const some of partsOf(names)) {
    const { results } = await kafka.anywhere('describeConfigs', {
      resources: some.map((resourceName) => ({
        resourceType: TOPIC_RESOURCE,
        resourceName,
        configurationKeys: null,
      })),
    });
    for (const name of some) {
      const result = results.find(({ resourceName }) => resourceName === name);
      if (result === undefined)
        throw new BackupError(`Kafka does not tell the settings of ${name}`);
      check(result, `tell the settings of ${name}`);
      all.set(name, result.configs);
    }
  }
  return all;
}

export const configOf = (entries: readonly Entry[], key: string): string | undefined =>
  entries.find(({ name }) => name === key)?.value ?? undefined;

export const isCompacted = (entries: readonly Entry[]): boolean =>
  configOf(entries, 'cleanup.policy')?.includes('compact') === true;
