import type { ConfigSource } from '../broker/config-entry.ts';
import type { ChangedTopic } from '../controller/change-topics.ts';
import type { ConfigChanges } from '../controller/config-changes.ts';
import { type Refusal, refuse } from '../controller/refusal.ts';
import { array, type Field, int8, int16, string } from './fields.ts';
import { errorFields, outcomeOf } from './kafka-errors.ts';
import { type RequestContext, signalOf } from './request-context.ts';

/**
 * A topic or broker whose settings a client reads or changes. The type has Kafka's numbers
 * (`ConfigResource.Type`).
 */
export interface ConfigResource {
  readonly resourceType: number;
  readonly resourceName: string;
}

export const TOPIC = 2;
export const BROKER = 4;

/** Kafka's numbers for the source of a setting's value (`DescribeConfigsResponse.ConfigSource`). */
const sources: { readonly [source in ConfigSource]: number } = {
  topic: 1,
  node: 2,
  cluster: 3,
  broker: 4,
  default: 5,
};

export const configSourceOf = (source: ConfigSource): number => sources[source];

/**
 * Why the client cannot use the settings of a resource here; null for topics and for this broker.
 */
export function refusedResource(
  { resourceType, resourceName }: ConfigResource,
  { broker }: RequestContext,
): Refusal | null {
  if (resourceType === TOPIC) return null;
  if (resourceType !== BROKER) {
    return refuse(
      'INVALID_REQUEST',
      `resources of type ${resourceType} have no settings here; topics (${TOPIC}) and brokers (${BROKER}) do`,
    );
  }
  // An empty name means the defaults that all brokers share.
  if (resourceName === '' || resourceName === String(broker.nodeId)) return null;
  const shown = JSON.stringify(resourceName.slice(0, 20));
  return refuse(
    'INVALID_REQUEST',
    `ask broker ${shown} for its settings, this is ${broker.nodeId}`,
  );
}

/** The answer for one resource whose settings a client wanted to change. */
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

/** Changes the settings of resources: those of all topics in one step, those of brokers in another. */
export async function alterResources<Resource extends ConfigResource>(
  resources: readonly Resource[],
  changesOf: (resource: Resource) => ConfigChanges | Refusal,
  validateOnly: boolean,
  context: RequestContext,
): Promise<AlteredResource[]> {
  const plans = resources.map(
    (resource) => refusedResource(resource, context) ?? changesOf(resource),
  );
  const errors = plans.map((plan) => ('row' in plan ? plan : undefined));
  for (const [type, useCase] of [
    [TOPIC, 'alterTopicConfigs'],
    [BROKER, 'alterBrokerConfigs'],
  ] as const) {
    const chosen = plans.flatMap((plan, at) =>
      resources[at]!.resourceType === type && !('row' in plan) ? [{ plan, at }] : [],
    );
    const changes = chosen.map(({ plan }) => plan);
    const changed = await alter(useCase, changes, validateOnly, context);
    for (const [i, { at }] of chosen.entries()) errors[at] = changed[i]!.error;
  }
  return resources.map(({ resourceType, resourceName }, at) => ({
    ...{ resourceType, resourceName },
    ...errorFields(errors[at]),
  }));
}

async function alter(
  useCase: 'alterTopicConfigs' | 'alterBrokerConfigs',
  changes: readonly ConfigChanges[],
  validateOnly: boolean,
  context: RequestContext,
): Promise<readonly ChangedTopic[]> {
  if (changes.length === 0) return [];
  try {
    return await context.broker[useCase](changes, validateOnly, signalOf(context));
  } catch (thrown) {
    const error = outcomeOf(thrown);
    return changes.map(({ name }) => ({ name, error }));
  }
}
