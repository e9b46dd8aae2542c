import { runCommitting } from '../../env/async-scopes.ts';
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
import { cannotRewind, planRewind, type RewindPlan, type RewindTarget } from './rewind-plan.ts';

type Deps = Pick<ConsumerDeps, 'metadata' | 'offsets' | 'requestTimeoutMs'> & {
  readonly admin: Admin;
};

const names = { name: true, store: true, to: true, undo: true, signal: true, timeoutMs: true };
/** A later time is no difference between clocks, but probably of another time zone. */
const MAX_AHEAD_MS = 60_000;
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
  if (!isCheckpoint(to) && to.timestampMs > env.clock.wallMs() + MAX_AHEAD_MS)
    throw argumentError('the time of `to` is in the future, so nothing would be rewound');
  if (typeof options.undo !== 'function')
    throw argumentError('option `undo` must be a function that takes back the rows');
  const timeoutMs = milliseconds('timeoutMs', options.timeoutMs ?? deps.requestTimeoutMs, 1);
  const store = new FencedStore(options.store, name, timeoutMs);
  const call = { timeoutMs, ...(options.signal && { signal: options.signal }) };
  const deadline = new Deadline(`the rewind of ${name}`, timeoutMs, env.timers, options.signal);

  const load = async (): Promise<Checkpoint> => checkpointIn(await store.load(), name);
  const lookUp = async (): Promise<RewindTarget[]> => targetsOf(await load(), to, deps, call);

  async function attempt(targets: RewindTarget[]): Promise<RewindPlan> {
    let plan: RewindPlan | undefined;
    const begun = Promise.withResolvers<void>();
    const decide = (stored: Stored): Checkpoint => {
      plan = planRewind(checkpointIn(stored, name), targets);
      if (plan === undefined) throw new Outdated();
      return plan.checkpoint;
    };
    const undo = async (tx: Tx): Promise<void> => {
      // A transaction that gets its lock after the caller has given up must not commit.
      deadline.check();
      begun.resolve();
      await options.undo(structuredClone(plan!.positions), tx);
    };
    const changing = runCommitting(() => store.change(decide, undo));
    await deadline.race(Promise.race([begun.promise, changing]));
    await changing;
    return plan!;
  }

  try {
    for (let targets: RewindTarget[] | undefined; ; await deadline.pause(RETRY_MS)) {
      targets ??= await deadline.race(lookUp());
      deadline.advice = STARVED;
      const plan = await attempt(targets).catch((error: unknown) => {
        if (error instanceof Outdated) targets = undefined;
        else if (!(error instanceof Fenced)) throw error;
      });
      if (plan === undefined) continue;
      await reportRewind(deps.admin, `${name}.projection`, plan.positions);
      return plan.positions;
    }
  } catch (error) {
    throw error instanceof Unreachable ? error.cause : error;
  } finally {
    deadline.dispose();
  }
}

/** The projection has got another topic or partition since the look-up. */
class Outdated extends Error {}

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

  const ask = async (queries: Parameters<Admin['listOffsets']>[0]) => {
    const answers = await admin.listOffsets(queries, call);
    for (const { error } of answers) if (error !== undefined) throw error;
    return answers;
  };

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
    if (!isCheckpoint(to)) {
      const answers = await ask(places.map((place) => ({ ...place, at: to })));
      const lacking = answers.find(({ isIncomplete }) => isIncomplete);
      if (lacking !== undefined) throw cannotRewind(deletedSince(lacking));
    }
    const firsts = await ask(places.map((place) => ({ ...place, at: 'earliest' })));
    return { topic, topicId, isStore: described.keyIndex === 'events', offsets, firsts, growths };
  }

  return await Promise.all(topics.map(targetOf));
}
