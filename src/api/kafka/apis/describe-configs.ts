import { Errors } from '../../../base/model/errors.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import { PRINCIPAL_SETTING } from '../../../base/model/topic-kinds.ts';
import { type ConfigEntry, configTypes } from '../../../core/broker/configs/config-entry.ts';
import type { GroupConfigSource } from '../../../core/broker/groups/describe-group-configs.ts';
import { type Api, api } from '../api.ts';
import { configSourceOf, GROUP, refusedResource, spelled, TOPIC } from '../config-resources.ts';
import { array, arrayOf, bool, int8, int16, int32, type MessageOf, string } from '../fields.ts';
import { codeOf, orRefusal, textOf } from '../kafka-errors.ts';
import type { RequestContext } from '../request-context.ts';
import { unknownTopicError } from '../topics.ts';
import { STRING } from '../wire-types.ts';

const request = {
  resources: array('0+', {
    resourceType: int8('0+'),
    resourceName: string('0+'),
    configurationKeys: arrayOf('0+', STRING, { nullable: '0+' }),
  }),
  includeSynonyms: bool('1+'),
  includeDocumentation: bool('3+'),
};

const response = {
  throttleTimeMs: int32('0+'),
  results: array('0+', {
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
    resourceType: int8('0+'),
    resourceName: string('0+'),
    configs: array('0+', {
      name: string('0+'),
      value: string('0+', { nullable: '0+' }),
      readOnly: bool('0+'),
      configSource: int8('1+', { default: -1 }),
      isSensitive: bool('0+'),
      synonyms: array('1+', {
        name: string('1+'),
        value: string('1+', { nullable: '0+' }),
        source: int8('1+'),
      }),
      configType: int8('3+'),
      documentation: string('3+', { nullable: '0+' }),
    }),
  }),
};

type Request = MessageOf<typeof request>;
type Resource = Request['resources'][number];
type Entry = ConfigEntry<string | null, GroupConfigSource>;
type Config = MessageOf<typeof response>['results'][number]['configs'][number];

/** Kafka UI takes a broker without this for Kafka 1.0, and then hides the editing of ACLs. */
const PROTOCOL_VERSION: Entry = {
  name: 'inter.broker.protocol.version',
  value: '3.9-IV0',
  type: 'STRING',
  source: 'default',
  synonyms: [],
  isReadOnly: true,
  isSensitive: false,
  documentation:
    'Only for tools that choose their features by it. Kafka 3.9 was the last with this setting.',
};

/** Reports the settings of topics, groups and this broker, and the source of each value. */
export const describeConfigs: Api = api(
  { key: 32, name: 'DescribeConfigs', versions: '1-4', flexible: '4+', request, response },
  async (given, context) => ({
    throttleTimeMs: 0,
    results: distinct(given.resources).map((resource) => {
      const { resourceType, resourceName, configurationKeys } = resource;
      const entries = orRefusal(() => entriesOf(resource, context));
      const about = { resourceType, resourceName };
      if ('error' in entries) {
        const { error, detail, facts } = entries;
        return {
          ...about,
          errorCode: codeOf(error),
          errorMessage: textOf(error, detail, facts),
          configs: [],
        };
      }
      const wanted = new Set(configurationKeys ?? []);
      const configs = entries
        .filter(({ name }) => wanted.size === 0 || wanted.has(name))
        .map((entry) => configOf(entry, given));
      return { ...about, errorCode: Errors.NONE.code, errorMessage: null, configs };
    }),
  }),
);

/**
 * Answers each resource once. Otherwise a short request that repeats one resource many times would
 * get a huge response.
 */
const distinct = (resources: readonly Resource[]): Resource[] => [
  ...new Map(resources.map((one) => [`${one.resourceType} ${one.resourceName}`, one])).values(),
];

function entriesOf(resource: Resource, context: RequestContext): readonly Entry[] | Refusal {
  const refusal = refusedResource(resource, context);
  if (refusal !== null) return refusal;
  const { resourceType, resourceName } = resource;
  const { broker } = context;
  if (resourceType === GROUP) {
    return broker.describeGroupConfigs(resourceName);
  }
  if (resourceType !== TOPIC) {
    const entries = broker.describeBrokerConfigs();
    return resourceName === '' ? entries.flatMap(ofAllBrokers) : [...entries, PROTOCOL_VERSION];
  }
  const entries = broker.describeTopicConfigs(resourceName, 'effective');
  if (entries !== undefined) return entries;
  const error = unknownTopicError(resourceName);
  return { error, detail: error.message };
}

/** The value that was set for all brokers, if there is one. */
const ofAllBrokers = (entry: Entry): Entry[] =>
  entry.synonyms
    .filter(({ source }) => source === 'cluster')
    .map((synonym) => ({ ...entry, ...synonym, synonyms: [synonym] }));

/**
 * MirrorMaker copies no read-only setting. With one of these its target would refuse its writes,
 * name the mirror as their writer, or pass for the copy of another store.
 */
const isAboutWriters = (key: string): boolean =>
  key === 'allowed.writes' || key === PRINCIPAL_SETTING || key.startsWith('copy.');

const configOf = (entry: Entry, { includeSynonyms, includeDocumentation }: Request): Config => ({
  name: entry.name,
  value: spelled(entry.value, entry),
  readOnly: entry.isReadOnly || isAboutWriters(entry.name),
  configSource: configSourceOf(entry.source),
  isSensitive: entry.isSensitive,
  synonyms: includeSynonyms
    ? entry.synonyms.map(({ name, value, source }) => ({
        name,
        value: spelled(value, entry),
        source: configSourceOf(source),
      }))
    : [],
  configType: configTypes[entry.type],
  documentation: includeDocumentation ? entry.documentation : null,
});
