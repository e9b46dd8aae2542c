import { METADATA_VERSION } from '../../base/model/features.ts';

/**
 * Kafka clients see the metadata version under Varve's own name, because its levels differ from
 * those of Kafka's `metadata.version`. Under Kafka's name, Kafka's tools would print level 8 as the
 * version of a Kafka or as unknown, and `kafka-features upgrade --release-version` would ask for
 * levels that mean nothing here.
 */
const OWN_NAMES: ReadonlyMap<string, string> = new Map([
  [METADATA_VERSION, 'varve.metadata.version'],
]);

/** The name under which clients see a feature. */
export const shownFeature = (name: string): string => OWN_NAMES.get(name) ?? name;

/** The internal name of a feature that a client names; undefined if there is none. */
export const featureOf = (shown: string): string | undefined =>
  [...OWN_NAMES].find(([, own]) => own === shown)?.[0];

/** The names of all features that clients can see. */
export const shownFeatures: readonly string[] = [...OWN_NAMES.values()];

/** Kafka's features whose levels are always the same here. */
export const FIXED_FEATURES: ReadonlyMap<string, number> = new Map([
  ['share.version', 1],
  ['transaction.version', 2],
]);
