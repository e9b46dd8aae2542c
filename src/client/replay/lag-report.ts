import type { Timer, Timers } from '../../base/env/ports.ts';
import { PROJECTION_MARK } from '../../base/model/projection-mirror.ts';
import type { OffsetCommit } from '../../base/rpc/generated/varve/v1/group.ts';
import { BRIEFLY, orNothing } from '../admin/briefly.ts';
import { outcomesOf } from '../admin/failed-items.ts';
import { AS_PROJECTION } from '../admin/projection-groups.ts';
import type { Admin } from '../api/admin.ts';
import type { RecordPlace } from '../api/records.ts';
import type { Checkpoint } from '../api/replay.ts';
import { VarveError } from '../errors.ts';
import { checkpointsOf } from './checkpoints.ts';
import type { LastPlace } from './replay.ts';

const INTERVAL_MS = 1_000;
/** A report is lost with its stream, and a deposed instance's may come late. So it is repeated. */
const REPEAT_INTERVALS = 30;

/**
 * Mirrors a named projection's checkpoint in its group's offsets, so that the cluster shows its lag,
 * also when no instance runs. Only their absence counts: it shows that the group was deleted.
 */
export class LagReport {
  readonly #timers: Timers;
  readonly #send: (offsets: readonly OffsetCommit[]) => void;
  #places: readonly LastPlace[] = [];
  #checkpoint: Checkpoint | undefined;
  /** Intervals until the next report. */
  #dueIn = 0;
  #timer: Timer | undefined;

  constructor(timers: Timers, send: (offsets: readonly OffsetCommit[]) => void) {
    this.#timers = timers;
    this.#send = send;
  }

  /** @param places the partitions, which are all unread while there is no checkpoint */
  begin(places: readonly LastPlace[]): void {
    this.#places = places;
  }

  /** This instance is the active one, and the database has reached `checkpoint`. */
  committed(checkpoint: Checkpoint | undefined): void {
    this.#checkpoint = checkpoint;
    this.#dueIn = 0;
    if (this.#timer === undefined) this.#tick();
  }

  /** Sends what is due, and nothing more until the next commit. */
  pause(): void {
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    this.#timer = undefined;
    if (this.#dueIn === 0) this.#report();
  }

  #tick(): void {
    if (this.#dueIn-- === 0) this.#report();
    this.#timer = this.#timers.after(INTERVAL_MS, () => this.#tick());
    this.#timer.unref();
  }

  #report(): void {
    this.#dueIn = REPEAT_INTERVALS;
    this.#send(
      this.#checkpoint === undefined
        ? this.#places.map((place) => ({ ...place, offset: 0, metadata: PROJECTION_MARK }))
        : checkpointsOf(this.#checkpoint).flatMap(({ topic, topicId, offsets }) =>
            offsets.map((offset, partition) => ({
              topic,
              topicId,
              partition,
              offset,
              metadata: PROJECTION_MARK,
            })),
          ),
    );
  }
}

/**
 * Shows all records as lag, unless the group has members or offsets. An instance that has never
 * reached its database does not join, as it could be elected in place of one that works.
 */
export async function reportUnread(
  admin: Admin,
  group: string,
  topics: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const call = { ...BRIEFLY, signal };
  const described = await admin.describeGroup(group, call).catch((error: unknown) => {
    if (!VarveError.is(error) || error.code !== 'GROUP_ID_NOT_FOUND') throw error;
  });
  const resets = topics
    .filter((topic) => !described?.partitions.some((each) => each.topic === topic))
    .map((topic) => ({ topic, to: 'earliest' as const, metadata: PROJECTION_MARK }));
  if (resets.length === 0 || described?.members.length) return;
  await outcomesOf(admin.resetGroupOffsets(group, resets, { ...call, ...AS_PROJECTION }));
}

/**
 * Shows a rewind in the group's lag and events. It does not leave that to the members, which may be
 * dead. A deleted group stays deleted.
 */
export async function reportRewind(
  admin: Admin,
  group: string,
  positions: readonly RecordPlace[],
): Promise<void> {
  const described = await orNothing(admin.describeGroup(group, BRIEFLY));
  if (!described?.partitions.some(({ offset }) => offset >= 0)) return;
  const resets = positions.map(({ topic, partition, offset }) => ({
    topic,
    partition,
    to: { offset },
    metadata: PROJECTION_MARK,
  }));
  await orNothing(admin.resetGroupOffsets(group, resets, { ...BRIEFLY, ...AS_PROJECTION }));
}
