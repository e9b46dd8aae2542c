import { crc32c } from '../../../base/codec/crc32c.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { LetterRange } from '../../../core/metadata/metadata-records.ts';
import { DEAD_LETTER_HEADER } from '../../../core/records/dead-letter-headers.ts';
import type { RecordHeader } from '../../../core/records/record.ts';
import { originText, parseOrigin, textOf } from './origin.ts';

/**
 * The id of the first dead letter of a range. Its last part keeps it from naming another dead
 * letter at the same offset, in a new topic or after an unclean election.
 */
export const deadLetterIdOf = ({ topicId, partition, leaderEpoch, from }: LetterRange): string =>
  `${partition}-${from}-${(crc32c(Buffer.from(`${topicId}/${leaderEpoch}`)) >>> 0).toString(36)}`;

/** @throws ApiError INVALID_REQUEST */
export function placeOfDeadLetter(id: string): { partition: number; offset: number } {
  const [, partition, offset] = /^(\d{1,9})-(\d{1,15})-[\da-z]{1,7}$/.exec(id) ?? [];
  if (partition !== undefined) return { partition: Number(partition), offset: Number(offset) };
  const detail = `${JSON.stringify(id.slice(0, 100))} is not an id of a dead letter; the list of dead letters has them, such as 0-17-1x9k3fa`;
  throw new ApiError(Errors.INVALID_REQUEST, detail);
}

export const deadLetterHeaderOf = (topic: string, deadLetter: LetterRange): RecordHeader => ({
  key: DEAD_LETTER_HEADER,
  value: Buffer.from(originText({ ...deadLetter, topic, offset: deadLetter.from })),
});

/** The dead letter of which a broker has made this job. */
export function deadLetterOfJob(headers: readonly RecordHeader[]): LetterRange | undefined {
  const found = parseOrigin(textOf(headers, DEAD_LETTER_HEADER));
  if (found?.leaderEpoch === undefined || found.topicId === '') return undefined;
  const { topicId, partition, leaderEpoch, offset } = found;
  return { topicId, partition, leaderEpoch, from: offset, to: offset + 1 };
}
