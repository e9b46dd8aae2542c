import { Errors } from '../../../base/model/errors.ts';
import { supportedFeatures } from '../../../base/model/features.ts';
import type { ClusterView } from '../../../core/broker/use-cases/cluster.ts';
import { type Api, api } from '../api.ts';
import { FIXED_FEATURES, shownFeature } from '../features.ts';
import { array, bool, int16, int32, int64, string } from '../fields.ts';
import { includes, type VersionRange, versions } from '../versions.ts';

const KEY = 18;
const SERVED = '0-4';

const request = {
  clientSoftwareName: string('3+'),
  clientSoftwareVersion: string('3+'),
};

const response = {
  errorCode: int16('0+'),
  apiKeys: array('0+', {
    apiKey: int16('0+'),
    minVersion: int16('0+'),
    maxVersion: int16('0+'),
  }),
  throttleTimeMs: int32('1+'),
  supportedFeatures: array(
    '3+',
    { name: string('3+'), minVersion: int16('3+'), maxVersion: int16('3+') },
    { tag: 0 },
  ),
  finalizedFeaturesEpoch: int64('3+', { tag: 1, default: -1 }),
  finalizedFeatures: array(
    '3+',
    { name: string('3+'), maxVersionLevel: int16('3+'), minVersionLevel: int16('3+') },
    { tag: 2 },
  ),
  zkMigrationReady: bool('3+', { tag: 3 }),
};

/** The form of a client's name and version (KIP-511). */
const SOFTWARE = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/;

/** The features that the brokers support, and the levels that the cluster uses (KIP-584). */
const featuresOf = ({ features, position }: ClusterView, version: number) => ({
  // Clients before version 4 fail on a lowest level of 0.
  supportedFeatures: [
    ...supportedFeatures,
    ...[...FIXED_FEATURES].map(([name, max]) => ({ name, min: version < 4 ? 1 : 0, max })),
  ].map(({ name, min, max }) => ({
    name: shownFeature(name),
    minVersion: min,
    maxVersion: max,
  })),
  // The position rises with every change of the metadata, and so with every change of a feature.
  finalizedFeaturesEpoch: position - 1,
  finalizedFeatures: [...features, ...FIXED_FEATURES]
    .filter(([, level]) => level > 0)
    .map(([name, level]) => ({
      name: shownFeature(name),
      maxVersionLevel: level,
      minVersionLevel: level,
    })),
});

/** Reports the served versions of every API, and the features. */
export function apiVersions(
  others: readonly { readonly key: number; readonly versions: VersionRange }[],
): Api {
  const served = versions(SERVED);
  const apiKeys = [...others, { key: KEY, versions: served }]
    .sort((a, b) => a.key - b.key)
    .map(({ key, versions: { first, last } }) => ({
      apiKey: key,
      minVersion: first,
      maxVersion: last,
    }));
  const nothing = {
    throttleTimeMs: 0,
    supportedFeatures: [],
    finalizedFeaturesEpoch: -1,
    finalizedFeatures: [],
    zkMigrationReady: false,
  };
  return api(
    {
      key: KEY,
      name: 'ApiVersions',
      versions: SERVED,
      flexible: '3+',
      // The client may not know the version of this response, and must be able to read its header.
      hasFlexibleHeader: false,
      role: 'versions',
      request,
      response,
    },
    async ({ clientSoftwareName, clientSoftwareVersion }, { version, broker }) => {
      if (!includes(served, version)) {
        const own = apiKeys.filter(({ apiKey }) => apiKey === KEY);
        return { ...nothing, errorCode: Errors.UNSUPPORTED_VERSION.code, apiKeys: own };
      }
      const isNamed = SOFTWARE.test(clientSoftwareName) && SOFTWARE.test(clientSoftwareVersion);
      if (version >= 3 && !isNamed) {
        return { ...nothing, errorCode: Errors.INVALID_REQUEST.code, apiKeys: [] };
      }
      return {
        ...nothing,
        errorCode: Errors.NONE.code,
        apiKeys,
        ...featuresOf(broker.describeCluster(), version),
      };
    },
  );
}
