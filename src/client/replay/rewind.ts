import { runCommitting } from '../../base/env/async-scopes.ts';
import type { Admin } from '../api/admin.ts';
import type { CallOptions } from '../api/calls.ts';
import type { RewindOptions, RewoundPartition } from '../api/projection.ts';
import type { Checkpoint } from '../api/replay.ts';
import type { ClientEnv } from '../client-env.ts';
import type { ConsumerDeps } from '../consumer/consumer.ts';
import { deletedSince } from '../consumer/offset-lookup.ts';
import { Deadline } from '../deadline.ts';
import { argumentError } from '../errors.ts';
import { milliseconds, onlyKnown, text } from '../options.ts';
import { checkOrigin, checkpointsOf, isCheckpoint, timeOrCheckpoint } from './checkpoints.ts';
import { Fenced, FencedStore, type Stored, Unreachable } from './fenced-store.ts';
import { reportRewind } from './lag-report.ts';
import { offsetsAt, partitionsOf } from './positions.ts';
import { cannotRewind, planRewind, type RewindPlan, type RewindTarget } from './rewind-plan.ts';

type Deps = Pick<ConsumerDeps, 'metadata' | 'offsets' | 'requestTimeoutMs'> & {
  readonly admin: Admin;
};

const names = { name: true, store: true, to: true, undo: true, signal: true, timeoutMs: true };
const RETRY_MS = 10;
const STARVED =
  'the checkpoint is locked or keeps changing, and nothing was rewound; give the store a `lock`, or stop the instances first';

/**
 * Moves the checkpoint of a database projection back, in the transaction that undoes its rows.
 *
 * It needs no election. It is one more writer that begins with a compare-and-set, so an instance
 * with a batch in flight either commits before it, or is fenced and loads the new checkpoint.
 */
export async function rewindProjection<Tx>(
  options: RewindOptions<Tx>,
  env: ClientEnv,
  deps: Deps,
): Promise<RewoundPartition[]> {
  onlyKnown('`rewindProjection`', options, names);
  const name = text('name', options.name);
  const to = timeOrCheckpoint('to', options.to);
  if (typeof options.undo !== 'function')
    throw argumentError('option `undo` must be a function that takes back the rows');
  const timeoutMs = milliseconds('timeoutMs', options.timeoutMs ?? deps.requestTimeoutMs, 1);
  const store = new FencedStore(options.store, name, timeoutMs);
  const call = { timeoutMs, ...(options.signal && { signal: options.signal }) };
  const deadline = new Deadline(`the rewind of ${name}`, timeoutMs, env.timers, options.signal);
  let targets: RewindTarget[] | undefined;

  /** Undefined to try again. */
  async function attempt(): Promise<RewindPlan | undefined> {
    targets ??= await deadline.race(
      store.load().then((stored) => targetsOf(checkpointIn(stored, name), to, deps, call)),
    );
    deadline.advice = STARVED;
    let plan: RewindPlan | undefined;
    let hasBegun = false;
    const begun = Promise.withResolvers<void>();
    const decide = (stored: Stored): Checkpoint => {
      plan = planRewind(checkpointIn(stored, name), targets!);
      if (plan !== undefined) return plan.checkpoint;
      // The projection has got another topic or partition since the look-up.
      targets = undefined;
      throw new Fenced();
    };
    const undo = async (tx: Tx): Promise<void> => {
      // A transaction that gets its lock after the caller has given up must not commit.
      deadline.check();
      hasBegun = true;
      begun.resolve();
      await options.undo(structuredClone(plan!.positions), tx);
    };
    const changing = runCommitting(() => store.change(decide, undo)).then(
      () => plan,
      (error: unknown) => {
        // In SQLite, and at stricter isolation levels, a busy instance causes an error.
        if (error instanceof Fenced || (!hasBegun && store.isTransient(error))) return undefined;
        throw error;
      },
    );
    await deadline.race(Promise.race([begun.promise, changing]));
    return await changing;
  }

  try {
    let plan = await attempt();
    for (; plan === undefined; plan = await attempt()) await deadline.pause(RETRY_MS);
    await reportRewind(deps.admin, `${name}.projection`, plan.positions);
    return plan.positions;
  } catch (error) {
    throw error instanceof Unreachable ? error.cause : error;
  } finally {
    deadline.dispose();
  }
}

function checkpointIn({ checkpoint }: Stored, name: string): Checkpoint {
  if (checkpoint !== undefined) return checkpoint;
  throw argumentError(
    `the database has no checkpoint of a projection ${JSON.stringify(name)}; check \`name\` and \`store\``,
  );
}

async function targetsOf(
  stored: Checkpoint,
  to: RewindOptions<unknown>['to'],
  { admin, metadata, offsets: lookup }: Deps,
  call: CallOptions & { readonly timeoutMs: number },
): Promise<RewindTarget[]> {
  const given = isCheckpoint(to) ? checkpointsOf(to) : [];
  const topics = checkpointsOf(stored);
  const foreign = given.find(({ topic }) => !topics.some((one) => one.topic === topic));
  if (foreign !== undefined)
    throw argumentError(`\`to\` belongs to ${foreign.topic}, which the projection does not read`);

  async function targetOf(one: Checkpoint): Promise<RewindTarget> {
    const { topic, topicId } = one;
    const wanted = given.find((each) => each.topic === topic);
    const described = await admin.describeTopic(topic, call);
    for (const each of [one, wanted ?? one]) checkOrigin(each, described);
    const places = one.offsets.map((_, partition) => ({ topic, partition }));
    const { growths = [] } = await metadata.load(topic, { ...call, partition: places.length - 1 });
    // What a checkpoint lacks was added after it. Open transactions must not hide a record.
    const offsets = isCheckpoint(to)
      ? places.map(({ partition }) => wanted?.offsets[partition] ?? 0)
      : await lookup.find(places, to, { ...call, readCommitted: false });
    const firsts = await offsetsAt(admin, places, 'earliest', call);
    return { topic, topicId, isStore: described.keyIndex === 'events', offsets, firsts, growths };
  }

  const targets = await Promise.all(topics.map(targetOf));
  if (isCheckpoint(to)) return targets;
  const all = await partitionsOf(
    admin,
    topics.map(({ topic }) => topic),
    call,
  );
  const found = await offsetsAt(admin, all, to, call);
  const lacking = found.find(({ isIncomplete }) => isIncomplete);
  if (lacking !== undefined) throw cannotRewind(deletedSince(lacking));
  if (found.some(({ offset }) => offset >= 0)) return targets;
  throw argumentError(
    `no record has a timestamp of ${to.timestampMs} or later, so nothing would be rewound; check the time zone, and whether the producers set their own timestamps`,
  );
}
