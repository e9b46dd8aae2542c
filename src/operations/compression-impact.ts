import { COMPRESSION_LEVEL } from '../model/features.ts';
import { COMPRESSION_TYPE } from '../model/topic-compression.ts';
import type { Impact } from './impact.ts';

/**
 * Warns of a codec that some readers lack, and of values that are only stored.
 *
 * @param metadataVersion undefined if it is not known
 */
export function impactsOfCompression(
  topic: string,
  set: Readonly<Record<string, string>>,
  metadataVersion: number = COMPRESSION_LEVEL,
): Impact[] {
  const codec = set[COMPRESSION_TYPE]?.trim() ?? 'producer';
  const texts = Object.keys(set)
    .filter((key) => /^compression\.\w+\.level$/.test(key))
    .map((key) => `${key} has no effect on ${topic}: each codec runs at its default level`);
  if (codec !== 'producer' && metadataVersion < COMPRESSION_LEVEL)
    texts.push(
      `${COMPRESSION_TYPE} has no effect on ${topic} below metadata.version ${COMPRESSION_LEVEL}; set it again after "varve cluster upgrade"`,
    );
  else if (['snappy', 'lz4', 'zstd'].includes(codec))
    texts.push(
      `every reader of ${topic} must support ${codec}, or it stops at the first such batch. Without a plug-in, kafkajs reads only gzip`,
    );
  return texts.map((text) => ({ text, deletes: false }));
}
