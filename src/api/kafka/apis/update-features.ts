import { Errors } from '../../../base/model/errors.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { type Api, api } from '../api.ts';
import { FIXED_FEATURES, featureOf, shownFeatures } from '../features.ts';
import { array, bool, int8, int16, int32, type MessageOf, string } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';

const request = {
  timeoutMs: int32('0+', { default: 60_000 }),
  featureUpdates: array('0+', {
    feature: string('0+'),
    maxVersionLevel: int16('0+'),
    allowDowngrade: bool('0'),
    upgradeType: int8('1+', { default: 1 }),
  }),
  validateOnly: bool('1+'),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+' }),
  results: array('0-1', {
    feature: string('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
  }),
};

type FeatureUpdate = MessageOf<typeof request>['featureUpdates'][number];

const UPGRADE = 1;
const RESULTS_UNTIL = 1;

/** Raises the levels of features: either all that the request names, or none. */
export const updateFeatures: Api = api(
  { key: 57, name: 'UpdateFeatures', versions: '0-2', flexible: '0+', request, response },
  async ({ featureUpdates, validateOnly }, { broker, version }) => {
    const refusals = featureUpdates.map((update) =>
      FIXED_FEATURES.has(update.feature) ? fixedRefusalOf(update) : refusalOf(update),
    );
    const invalid = refusals.find((each) => each !== undefined);
    // An invalid request changes nothing, but a missing right is told first.
    const updates = (invalid ? [] : featureUpdates)
      .filter(({ feature }) => !FIXED_FEATURES.has(feature))
      .map(({ feature, maxVersionLevel: level }) => ({ name: featureOf(feature)!, level }));
    const failure = await broker
      .updateFeatures(updates, validateOnly || invalid !== undefined)
      .catch(outcomeOf);
    const refusal = failure ?? invalid;
    const isDenied = failure?.error === Errors.CLUSTER_AUTHORIZATION_FAILED;
    return {
      throttleTimeMs: 0,
      // Later versions have no results, only one error for the whole request.
      ...errorFields(version > RESULTS_UNTIL || isDenied ? refusal : undefined),
      results: (isDenied ? [] : featureUpdates).map(({ feature }, at) => ({
        feature,
        ...errorFields(refusals[at] ?? refusal),
      })),
    };
  },
);

function fixedRefusalOf({ feature, maxVersionLevel }: FeatureUpdate): Refusal | undefined {
  const level = FIXED_FEATURES.get(feature);
  if (maxVersionLevel === level) return undefined;
  return refuse('INVALID_UPDATE_VERSION', `${feature} is ${level}, and cannot change`);
}

function refusalOf({ feature, upgradeType, allowDowngrade }: FeatureUpdate): Refusal | undefined {
  if (featureOf(feature) === undefined) {
    const detail = `there is no feature ${JSON.stringify(feature.slice(0, 100))}; there is ${shownFeatures.join(', ')}, whose levels are not those of a Kafka`;
    return refuse('INVALID_UPDATE_VERSION', detail);
  }
  if (upgradeType === UPGRADE && !allowDowngrade) return undefined;
  const detail = `${feature} cannot go back to a lower level: the metadata may hold what that cannot say`;
  return refuse('INVALID_UPDATE_VERSION', detail);
}
