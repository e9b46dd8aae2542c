import type { History } from '../history.ts';

/**
 * Nobody resets the group, so no later commit, next owner or last look finds an offset below an
 * acknowledged one.
 */
export function commitsDoNotGoBack({ group }: History): string[] {
  const check = (what: string, partition: number, offset: number, atMs: number): string[] => {
    const higher = group.commits.find(
      (each) => each.partition === partition && each.answeredMs < atMs && each.offset > offset,
    );
    if (higher === undefined) return [];
    return [
      `${what} offset ${offset} of partition ${partition} after a commit of ${higher.offset}`,
    ];
  };
  return [
    ...group.commits.flatMap(({ memberId, partition, offset, sentMs }) =>
      check(`${memberId} committed`, partition, offset, sentMs),
    ),
    ...group
      .provenOwnerships()
      .flatMap(({ memberId, partition, committedOffset, fromMs }) =>
        check(`${memberId} was told to start at`, partition, committedOffset, fromMs),
      ),
    ...[...(group.settled?.offsets ?? [])].flatMap(([partition, offset]) =>
      check('the group ended with', partition, offset, Infinity),
    ),
  ];
}
