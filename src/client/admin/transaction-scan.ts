import { partitionName } from '../../base/model/ids.ts';
import type { Admin } from '../api/admin.ts';
import type { OpenTransaction, TransactionListing } from '../api/admin-transactions.ts';
import type { CallOptions } from '../api/calls.ts';
import { VarveError } from '../errors.ts';

const DEFAULT_MAX_TIMEOUT_MS = 15 * 60_000;
/** The markers of a transaction that has timed out take a moment. */
const GRACE_MS = 5_000;

/** A transaction that is open or ending at its coordinator. */
export interface CoordinatedTransaction extends TransactionListing {
  readonly ageMs: number;
  /** The partitions in which it holds readers back. */
  readonly partitions: readonly OpenTransaction[];
  /** Whether the transaction is open beyond its timeout. */
  readonly isOverdue: boolean;
}

/** An open transaction in a partition, for which no coordinator was found. */
export interface StrayTransaction extends OpenTransaction {
  /** All coordinators have answered, so nothing will end it. Otherwise the survey has a `doubt`. */
  readonly isHanging: boolean;
  /** Whether the transaction hangs, or is open beyond `transaction.max.timeout.ms`. */
  readonly isOverdue: boolean;
}

/** Both lists have the oldest first. */
export interface TransactionScan {
  readonly coordinated: readonly CoordinatedTransaction[];
  readonly stray: readonly StrayTransaction[];
  /** Why a coordinator may know the stray transactions after all; empty if none can. */
  readonly doubt: string;
  /** The errors of the brokers that did not respond. */
  readonly errors: readonly VarveError[];
}

/** The oldest transaction that is overdue, or else the oldest. */
export interface OldestTransaction {
  /** Null if no coordinator was found. */
  readonly transactionalId: string | null;
  /** Where it has held readers back for longest; null if it has no records. */
  readonly partition: string | null;
  readonly ageMs: number;
  readonly isOverdue: boolean;
}

export type Surveyor = Pick<
  Admin,
  | 'listOpenTransactions'
  | 'listTransactions'
  | 'describeTransaction'
  | 'describeTopics'
  | 'describeBrokerConfigs'
  | 'explainAccess'
>;

/**
 * Compares what the leaders have open with what the coordinators know. A coordinator knows a
 * transaction from before its first batch until after its last marker. So one hangs only if it is
 * open both before and after they have denied it.
 */
export async function scanTransactions(
  admin: Surveyor,
  nowMs: number,
  options: CallOptions,
): Promise<TransactionScan> {
  const open = await admin.listOpenTransactions(options);
  const known = await admin.listTransactions({ ...options, onlyOpen: true });
  const suspects = await unknownOf(admin, open.transactions, known.transactions, options);
  const suspected = new Set(suspects);
  const held = Map.groupBy(
    open.transactions.filter((each) => !suspected.has(each)),
    ({ producerId }) => producerId,
  );
  const coordinated = known.transactions.map((each): CoordinatedTransaction => {
    const partitions = held.get(each.producerId) ?? [];
    // A leader measures the age on one clock. The caller's clock may differ from the coordinator's.
    const ageMs =
      partitions[0]?.ageMs ?? (each.startedMs < 0 ? 0 : Math.max(0, nowMs - each.startedMs));
    const isOverdue = partitions.length > 0 && ageMs > each.timeoutMs + GRACE_MS;
    return { ...each, ageMs, partitions, isOverdue };
  });
  const errors = new Map([...open.errors, ...known.errors].map((each) => [each.message, each]));
  return {
    coordinated: coordinated.sort((a, b) => b.ageMs - a.ageMs),
    ...(suspects.length === 0 ? { stray: [], doubt: '' } : await confirm(admin, suspects, options)),
    errors: [...errors.values()],
  };
}

export function oldestOf({ coordinated, stray }: TransactionScan): OldestTransaction | null {
  const all = [
    ...coordinated.map(({ transactionalId, partitions: [first], ageMs, isOverdue }) => ({
      transactionalId,
      partition: first === undefined ? null : partitionName(first),
      ageMs,
      isOverdue,
    })),
    ...stray.map((each) => ({
      transactionalId: null,
      partition: partitionName(each),
      ageMs: each.ageMs,
      isOverdue: each.isOverdue,
    })),
  ];
  return all.sort((a, b) => +b.isOverdue - +a.isOverdue || b.ageMs - a.ageMs)[0] ?? null;
}

/**
 * The transaction of a producer in a partition, if it hangs. Otherwise it throws why it must not be
 * aborted there.
 */
export function hangingIn(
  { coordinated, stray, doubt, errors }: TransactionScan,
  wanted: Pick<OpenTransaction, 'topic' | 'partition' | 'producerId'>,
): OpenTransaction {
  const place = partitionName(wanted);
  const isWanted = (each: OpenTransaction): boolean =>
    each.producerId === wanted.producerId && partitionName(each) === place;
  const refusal = (text: string) => new VarveError('INVALID_TXN_STATE', text);
  const subject = `the transaction of producer ${wanted.producerId} in ${place}`;
  const owner = coordinated.find(({ partitions }) => partitions.some(isWanted));
  if (owner !== undefined) {
    const advice =
      owner.state === 'Ongoing' ? 'abort it by that id' : 'its markers are still being written';
    throw refusal(
      `${subject} does not hang: its coordinator knows it as ${JSON.stringify(owner.transactionalId)}, and an abort in one partition would tear it; ${advice}`,
    );
  }
  const found = stray.find(isWanted);
  if (found === undefined)
    throw errors[0] ?? refusal(`producer ${wanted.producerId} has no open transaction in ${place}`);
  const { isHanging, isOverdue: _, ...open } = found;
  if (isHanging) return open;
  throw refusal(`a coordinator may still know ${subject}, and an abort could tear it: ${doubt}`);
}

/** The transactions of `open` that none of `known` will end. */
async function unknownOf(
  admin: Surveyor,
  open: readonly OpenTransaction[],
  known: readonly TransactionListing[],
  options: CallOptions,
): Promise<OpenTransaction[]> {
  const owners = new Map(known.map((each) => [each.producerId, each]));
  const enlisted = new Map<number, ReadonlySet<string>>();
  const unknown: OpenTransaction[] = [];
  for (const each of open) {
    const owner = owners.get(each.producerId);
    if (owner !== undefined && each.ageMs <= owner.timeoutMs) continue;
    // The producer may have gone on to other transactions, which do not touch this partition.
    if (owner !== undefined && !enlisted.has(each.producerId)) {
      const { partitions } = await admin.describeTransaction(owner.transactionalId, options);
      enlisted.set(each.producerId, new Set(partitions.map(partitionName)));
    }
    if (!enlisted.get(each.producerId)?.has(partitionName(each))) unknown.push(each);
  }
  return unknown;
}

/**
 * Asks the coordinators again, makes sure that none was missed, and then asks the leaders again.
 */
async function confirm(
  admin: Surveyor,
  suspects: readonly OpenTransaction[],
  options: CallOptions,
): Promise<Pick<TransactionScan, 'stray' | 'doubt'>> {
  const request = { operation: 'Describe', transactionalId: '*' } as const;
  const { unknown, doubt } = (await may(admin, request, options))
    ? await askAllCoordinators(admin, suspects, options)
    : { unknown: suspects, doubt: 'you may not describe all transactional ids' };
  const keyOf = (each: OpenTransaction): string =>
    `${partitionName(each)} ${each.producerId} ${each.firstOffset}`;
  const again = await admin.listOpenTransactions(options);
  const stillOpen = new Set(again.transactions.map(keyOf));
  const stray = unknown.filter((each) => stillOpen.has(keyOf(each)));
  if (stray.length === 0) return { stray: [], doubt: '' };
  const isHanging = doubt === '';
  const limitMs = isHanging ? -1 : (await maxTimeoutMs(admin, options)) + GRACE_MS;
  return {
    stray: stray.map((each) => ({ ...each, isHanging, isOverdue: each.ageMs > limitMs })),
    doubt,
  };
}

/** The list has an error if it lacks a partition of the coordinators, as one without a leader. */
async function askAllCoordinators(
  admin: Surveyor,
  suspects: readonly OpenTransaction[],
  options: CallOptions,
): Promise<{ readonly unknown: readonly OpenTransaction[]; readonly doubt: string }> {
  const known = await admin.listTransactions({ ...options, onlyOpen: true });
  const unknown = await unknownOf(admin, suspects, known.transactions, options);
  return { unknown, doubt: known.errors[0]?.message ?? '' };
}

/** The default for a caller who may not read the settings of brokers. */
async function maxTimeoutMs(admin: Surveyor, options: CallOptions): Promise<number> {
  if (!(await may(admin, { operation: 'DescribeConfigs', cluster: true }, options)))
    return DEFAULT_MAX_TIMEOUT_MS;
  const { entries } = await admin.describeBrokerConfigs(options);
  const entry = entries.find(({ name }) => name === 'transaction.max.timeout.ms');
  return Number(entry?.value) || DEFAULT_MAX_TIMEOUT_MS;
}

/** Unlike a refused call, the request leaves nothing in the audit log. */
async function may(
  admin: Surveyor,
  ...asked: Parameters<Surveyor['explainAccess']>
): Promise<boolean> {
  const { allowed, mode } = await admin.explainAccess(...asked);
  return allowed || mode !== 'enforce';
}
