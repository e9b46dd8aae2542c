import { Errors } from '../../../base/model/errors.ts';
import type { UseCases } from '../../broker-api.ts';
import { type Api, api } from '../api.ts';
import { BROKER, GROUP, TOPIC } from '../config-resources.ts';
import { array, arrayOf, int8, int16, int32, string } from '../fields.ts';
import { codeOf, orRefusal } from '../kafka-errors.ts';
import { INT8 } from '../wire-types.ts';

const BROKER_LOGGER = 8;
const CLIENT_METRICS = 16;

const request = { resourceTypes: arrayOf('1+', INT8) };

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  configResources: array('0+', {
    resourceName: string('0+'),
    resourceType: int8('1+', { default: CLIENT_METRICS }),
  }),
};

const namesByType = new Map<
  number,
  (broker: UseCases, groups: readonly string[]) => readonly string[]
>([
  [TOPIC, (broker) => broker.listTopics().map(({ name }) => name)],
  [BROKER, (broker) => broker.describeCluster().brokers.map(({ nodeId }) => `${nodeId}`)],
  [GROUP, (_, groups) => groups],
  [BROKER_LOGGER, () => []],
  [CLIENT_METRICS, () => []],
]);

/** Lists what has settings (KIP-1142). Of groups, it lists those with settings of their own. */
export const listConfigResources: Api = api(
  { key: 74, name: 'ListConfigResources', versions: '1', flexible: '0+', request, response },
  async ({ resourceTypes }, { broker }) => {
    // Kafka asks for the right of this use case whatever the types are.
    const groups = orRefusal(() => broker.listConfiguredGroups());
    if ('error' in groups)
      return { throttleTimeMs: 0, errorCode: codeOf(groups.error), configResources: [] };
    const types = [...new Set(resourceTypes.length === 0 ? namesByType.keys() : resourceTypes)];
    if (!types.every((type) => namesByType.has(type))) {
      return { throttleTimeMs: 0, errorCode: Errors.UNSUPPORTED_VERSION.code, configResources: [] };
    }
    const configResources = types.flatMap((resourceType) =>
      namesByType.get(resourceType)!(broker, groups).map((resourceName) => ({
        resourceName,
        resourceType,
      })),
    );
    return { throttleTimeMs: 0, errorCode: Errors.NONE.code, configResources };
  },
);
