import { counted, spanText } from '../../../base/model/quantities.ts';
import { DamageError, orDamage } from '../../../base/object-store/store.ts';
import { VarveError } from '../../../client/errors.ts';
import { type MetadataImage, topicByName } from '../../../core/metadata/image.ts';
import { type Archive, timeOf } from '../archive.ts';
import type { Manifest } from '../manifest.ts';
import type { RestoreOptions } from './options.ts';
import type { Selection } from './selection.ts';

/** A loose backup beats an exact one that is older than this. */
const NEARLY_AS_NEW_MS = 5 * 60_000;

/**
 * Refuses where either way loses something, and only the operator knows which matters. A run that
 * has begun has made its choice.
 *
 * @throws VarveError POLICY_VIOLATION
 */
export async function checkChoices(
  archive: Archive,
  ids: readonly string[],
  { manifest, topics, laterKept = 0 }: Selection,
  { topic, backup, isStrict }: RestoreOptions,
  image: MetadataImage,
): Promise<void> {
  if (topics.some(({ name }) => topicByName(image, name) !== undefined)) return;
  if (laterKept > 0 && isStrict === undefined)
    throw refusal(
      `${topic} has ${counted(laterKept, 'record')} with a later timestamp among earlier ones, from after that time or from a fast clock. --strict ends each partition before the first of them, and loses all that follows; --no-strict keeps them`,
    );
  if (!manifest.isLoose || (topic ?? backup) !== undefined) return;
  const exact = await exactBefore(archive, ids, manifest);
  if (exact !== undefined)
    throw refusal(
      `the newest backup does not show one moment. --backup ${exact.id} does, and lacks the last ${spanText(Math.max(0, manifest.timeMs - exact.timeMs))}; --backup ${manifest.id} has those, and may have a record without an earlier one of another partition`,
    );
}

async function exactBefore(
  archive: Archive,
  ids: readonly string[],
  loose: Manifest,
): Promise<Manifest | undefined> {
  const isNear = (id: string): boolean =>
    id < loose.id && timeOf(loose.id) - timeOf(id) <= NEARLY_AS_NEW_MS;
  for (const id of ids.filter(isNear).reverse()) {
    const manifest = await orDamage(archive.manifest(id));
    if (!(manifest instanceof DamageError || manifest.isLoose)) return manifest;
  }
  return undefined;
}

const refusal = (choice: string): VarveError =>
  new VarveError('POLICY_VIOLATION', `${choice}. Nothing is changed; run the command with either`);
