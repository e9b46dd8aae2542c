import { COMPRESSION_TYPE } from '../../base/model/topic-compression.ts';
import type { Impact } from './impact.ts';

/** Warns of a codec that some readers lack, and of values that are only stored. */
export function impactsOfCompression(
  topic: string,
  set: Readonly<Record<string, string>>,
): Impact[] {
  const codec = set[COMPRESSION_TYPE]?.trim() ?? 'producer';
  const texts = Object.keys(set)
    .filter((key) => /^compression\.\w+\.level$/.test(key))
    .map((key) => `${key} has no effect on ${topic}: each codec runs at its default level`);
  if (['snappy', 'lz4', 'zstd'].includes(codec))
    texts.push(
      `every reader of ${topic} must support ${codec}, or it stops at the first such batch. Without a plug-in, kafkajs reads only gzip`,
    );
  return texts.map((text) => ({ text, deletes: false }));
}
