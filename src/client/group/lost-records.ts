import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { BRIEFLY, orNothing } from '../admin/briefly.ts';
import type { Admin } from '../api/admin.ts';
import type { CallOptions } from '../api/calls.ts';
import { VarveError } from '../errors.ts';

type Reader = TopicPartition & { readonly position: number };

/**
 * Judges the gap between a member's position and the start of the log. True if the group has lost
 * nothing, and false if the cluster cannot tell.
 *
 * @param held all partitions of the member, so that one command resets those that are passed
 * @throws VarveError if retention has deleted records that the group has not read
 */
export async function checkGap(
  admin: Admin,
  group: string,
  reader: Reader,
  held: readonly Reader[],
): Promise<boolean> {
  const startsOf = (readers: readonly Reader[], options?: CallOptions) =>
    admin.listOffsets(
      readers.map(({ topic, partition }) => ({ topic, partition, at: 'earliest' })),
      options,
    );
  const { harmlessFrom, error } = (await startsOf([reader]))[0]!;
  if (error !== undefined) throw error;
  if (harmlessFrom === undefined) return false;
  if (harmlessFrom <= reader.position) return true;
  const starts = (await orNothing(startsOf(held, BRIEFLY))) ?? [];
  const passed = held.filter((each, at) => (starts[at]?.harmlessFrom ?? 0) > each.position);
  const choices = Array.from(
    Map.groupBy(new Set([reader, ...passed]), ({ topic }) => topic),
    ([topic, some]) => `--topic ${topic}:${some.map(({ partition }) => partition).join()}`,
  );
  throw new VarveError(
    'OFFSET_OUT_OF_RANGE',
    `retention has deleted offsets ${reader.position} to ${harmlessFrom - 1} of ${partitionName(reader)} before the group has read them; to go on without them, stop its members and run "varve group reset ${quoted(group)} ${choices.join(' ')} --to earliest"`,
  );
}

export const missedTombstones = (group: string, reader: TopicPartition): VarveError =>
  new VarveError(
    'OFFSET_OUT_OF_RANGE',
    `compaction has dropped tombstones of ${partitionName(reader)} that the group has not read within delete.retention.ms, so deleted keys would stay; stop its members, clear what they have built from the topic, and run "varve group reset ${quoted(group)} --topic ${reader.topic} --to earliest". To go on without the deletions, pass \`onOutOfRange: 'earliest'\`, or \`skip_deleted\` to \`Consume\``,
  );

const quoted = (group: string): string =>
  /^[\w.][\w.-]*$/.test(group) ? group : `'${group.replaceAll("'", "'\\''")}'`;
