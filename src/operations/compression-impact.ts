import { COMPRESSION_TYPE } from '../model/topic-compression.ts';
import type { Impact } from './impact.ts';

/** Warns of a codec that some readers lack. */
export function impactsOfCompression(
  topic: string,
  set: Readonly<Record<string, string>> = {},
): Impact[] {
  const codec = set[COMPRESSION_TYPE]?.trim() ?? '';
  if (!['snappy', 'lz4', 'zstd'].includes(codec)) return [];
  const text = `every reader of ${topic} must support ${codec}, or it stops at the first such batch. Without a plug-in, kafkajs reads only gzip`;
  return [{ text, deletes: false }];
}
