import { formatAsJava, parseDouble } from '../../base/config/doubles.ts';
import { type Refusal, refuse } from '../../base/model/refusal.ts';
import type { ConfigEntry } from '../../core/broker/configs/config-entry.ts';
import type { GroupConfigSource } from '../../core/broker/groups/describe-group-configs.ts';
import type { ConfigChanges } from '../../core/controller/settings/config-changes.ts';
import type { ChangedTopic } from '../../core/controller/topics/change-topics.ts';
import { array, type Field, int8, int16, string } from './fields.ts';
import { errorFields, outcomeOf } from './kafka-errors.ts';
import type { RequestContext } from './request-context.ts';

/**
 * A topic, broker or group whose settings a client reads or changes. The type has Kafka's numbers
 * (`ConfigResource.Type`).
 */
export interface ConfigResource {
  readonly resourceType: number;
  readonly resourceName: string;
}

export const TOPIC = 2;
export const BROKER = 4;
export const GROUP = 32;

/** Kafka's numbers for the source of a setting's value (`DescribeConfigsResponse.ConfigSource`). */
const sources: { readonly [source in GroupConfigSource]: number } = {
  topic: 1,
  // MirrorMaker resets a built-in default at its target, and Terraform sees drift in a topic's own.
  kind: 3,
  node: 2,
  cluster: 3,
  broker: 4,
  default: 5,
  group: 8,
};

export const configSourceOf = (source: GroupConfigSource): number => sources[source];

/**
 * A value as Kafka spells it. Tools that compare texts would take another spelling for a change.
 */
export function spelled(value: string | null, { type }: Pick<ConfigEntry, 'type'>): string | null {
  const number = type === 'DOUBLE' && value !== null ? parseDouble(value) : undefined;
  return number === undefined ? value : formatAsJava(number);
}

/**
 * Why the client cannot use the settings of a resource here; null for topics, groups and this
 * broker.
 */
export function refusedResource(
  { resourceType, resourceName }: ConfigResource,
  { broker }: RequestContext,
): Refusal | null {
  if (resourceType === TOPIC || resourceType === GROUP) return null;
  if (resourceType !== BROKER) {
    return refuse(
      'INVALID_REQUEST',
      `resources of type ${resourceType} have no settings here; topics (${TOPIC}), brokers (${BROKER}) and groups (${GROUP}) do`,
    );
  }
  // An empty name means the defaults that all brokers share.
  const { nodeId } = broker.describeCluster();
  if (resourceName === '' || resourceName === String(nodeId)) return null;
  const shown = JSON.stringify(resourceName.slice(0, 20));
  return refuse('INVALID_REQUEST', `ask broker ${shown} for its settings, this is ${nodeId}`);
}

/** The response for one resource whose settings a client wanted to change. */
export interface AlteredResource extends ConfigResource {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/** The response field that AlterConfigs and IncrementalAlterConfigs share. */
export const alteredResources: Field<readonly AlteredResource[]> = array('0+', {
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+' }),
  resourceType: int8('0+'),
  resourceName: string('0+'),
});

/**
 * MirrorMaker sends 30 settings for each of its topics in one request, which may be too much for
 * one step of the controller.
 */
const RESOURCES_AT_A_TIME = 500;

/** Changes the settings of resources, one type after the other. */
export async function alterResources<Resource extends ConfigResource>(
  resources: readonly Resource[],
  changesOf: (resource: Resource) => ConfigChanges | Refusal,
  validateOnly: boolean,
  context: RequestContext,
): Promise<AlteredResource[]> {
  const plans = resources.map(
    (resource) => refusedResource(resource, context) ?? changesOf(resource),
  );
  const errors = plans.map((plan) => ('error' in plan ? plan : undefined));
  for (const type of [TOPIC, BROKER, GROUP]) {
    const chosen = plans.flatMap((plan, at) =>
      resources[at]!.resourceType === type && !('error' in plan) ? [{ plan, at }] : [],
    );
    for (let from = 0; from < chosen.length; from += RESOURCES_AT_A_TIME) {
      const part = chosen.slice(from, from + RESOURCES_AT_A_TIME);
      const changed = await alter(
        type,
        part.map(({ plan }) => plan),
        validateOnly,
        context,
      );
      for (const [i, { at }] of part.entries()) errors[at] = changed[i]!.error;
    }
  }
  return resources.map(({ resourceType, resourceName }, at) => ({
    resourceType,
    resourceName,
    ...errorFields(errors[at]),
  }));
}

async function alter(
  type: number,
  changes: readonly ConfigChanges[],
  validateOnly: boolean,
  context: RequestContext,
): Promise<readonly ChangedTopic[]> {
  try {
    const { broker } = context;
    if (type === GROUP) return await broker.alterGroupConfigs(changes, validateOnly);
    // Kafka's tools cannot confirm, so what they ask for counts as confirmed.
    if (type === BROKER) return await broker.alterBrokerConfigs(changes, validateOnly, true);
    return await broker.alterTopicConfigs(changes, validateOnly, true);
  } catch (thrown) {
    const error = outcomeOf(thrown);
    return changes.map(({ name }) => ({ name, error }));
  }
}
