import { METADATA_VERSION } from '../../../base/model/features.ts';
import { type MetadataImage, metadataLevel } from '../../../core/metadata/image.ts';
import { decodeMetadataRecord, levelOf } from '../../../core/metadata/metadata-record-codec.ts';
import type { MetadataRecord } from '../../../core/metadata/metadata-records.ts';
import { BackupError } from '../errors.ts';
import type { Manifest } from '../manifest.ts';

export const metadataOf = ({ metadata }: Manifest): MetadataRecord[] =>
  metadata.map((text) => decodeMetadataRecord(Buffer.from(text, 'base64')));

/** A restore or a promotion must not find out halfway that the cluster cannot store its metadata. */
export function checkLevel(target: MetadataImage, manifest: Manifest): void {
  const level = metadataLevel(target);
  const newer = metadataOf(manifest).find((record) => levelOf(record) > level);
  if (newer !== undefined)
    throw new BackupError(
      `backup ${manifest.id} needs ${METADATA_VERSION} ${levelOf(newer)}, and this cluster is at ${level}; update its nodes, and run "varve cluster upgrade" there`,
    );
}
