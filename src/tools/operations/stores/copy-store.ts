import {
  COPY_CUTOVER,
  COPY_INCOMPLETE,
  COPY_SOURCE,
  closesStore,
  formatCutover,
  parseCutover,
  sourcesAmong,
  unmovedText,
} from '../../../base/model/cutover.ts';
import { snapshotTableOf } from '../../../base/model/snapshot-table.ts';
import { readingGroups } from '../../../client/admin/lagging-groups.ts';
import { topicPages } from '../../../client/admin/topic-pages.ts';
import type { TopicDescription } from '../../../client/api/admin-topics.ts';
import { VarveError } from '../../../client/errors.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import { appendsOf } from './appends.ts';
import {
  checkTarget,
  createTarget,
  Filling,
  firstOffsetAbove,
  OFFSET_STEP,
  type Target,
} from './filling.ts';
import {
  type Configs,
  findTopic,
  openStore,
  refused,
  type Store,
  type StoreDeps,
  type StoreTopic,
} from './store.ts';

const ALLOWED_WRITES = 'allowed.writes';
const SOURCE_END = 'copy.source.end';
/** With a rest of this many events, the writers wait for a fraction of a second. */
const SHORT_REST = 10_000;

export interface CopyPlan {
  readonly old: Store;
  /** With all that a new store gets. */
  readonly target: Target & { readonly partitionCount: number };
  /** The store of that name, if there is one. */
  readonly existing: Store | undefined;
  /** The table of snapshots of the old store. */
  readonly snapshots: StoreTopic | undefined;
  /** An earlier run has finished, and the old store has got records since. */
  readonly hasGrown: boolean;
  /** An earlier run has finished, and the old store is as that has left it. */
  readonly isDone: boolean;
}

export interface CopyOptions {
  /** Ends when the copy has caught up, and neither closes the old store nor opens the new one. */
  readonly keepsOpen?: boolean | undefined;
}

export const isClosed = ({ topic }: Store): boolean => closesStore(topic.configs[ALLOWED_WRITES]);

/** A history with a gap must not pass for a whole one. */
export async function openWholeStore(deps: StoreDeps, name: string): Promise<Store> {
  const store = await openStore(deps, name);
  if (store.topic.configs[COPY_INCOMPLETE] !== 'true') return store;
  throw refused(`${name} is still being filled; finish its copy or import first`);
}

/** Closes a store to writers, and returns the offsets at which its partitions end for good. */
export async function closeStore(store: Store): Promise<number[]> {
  await store.alter({ set: { [ALLOWED_WRITES]: 'none' } });
  const ends = await store.ends();
  if (ends.every(({ isClosed }) => isClosed)) return ends.map(({ endOffset }) => endOffset);
  throw refused(`somebody has opened ${store.topic.name} again; repeat the command`);
}

/** Finds what a copy would do. It changes nothing. */
export async function planCopy(deps: StoreDeps, from: string, to: Target): Promise<CopyPlan> {
  if (from === to.name) throw refused(`a copy of ${from} needs another name`);
  const old = await openWholeStore(deps, from);
  const existing = (await findTopic(deps, to.name)) && (await openStore(deps, to.name));
  if (existing !== undefined) checkTarget(existing, to, old.topic.topicId);
  const table = (await findTopic(deps, snapshotTableOf(from)))?.topic;
  const { [ALLOWED_WRITES]: _, ...others } = old.topic.configs;
  // A store without the setting takes all writes, and a new one would not.
  const inherited: Configs = isClosed(old)
    ? others
    : { [ALLOWED_WRITES]: 'all', ...old.topic.configs };
  const shape = (existing ?? old).topic;
  const target = {
    name: to.name,
    partitionCount: to.partitionCount ?? shape.partitionCount,
    replicationFactor: to.replicationFactor ?? shape.replicationFactor,
    configs: { ...inherited, ...to.configs },
  };
  const { [COPY_SOURCE]: source, [COPY_INCOMPLETE]: isIncomplete } = existing?.topic.configs ?? {};
  const hasFinished = Boolean(source) && isIncomplete !== 'true';
  const hasGrown = hasFinished && existing!.topic.configs[SOURCE_END] !== sumOf(await endsOf(old));
  if (!hasFinished) await checkGroupsHaveMoved(deps, old.topic);
  if (existing && (hasGrown || !source)) await checkGroupsInBoth(deps, from, existing.topic);
  return {
    old,
    target,
    existing,
    snapshots: table?.configs['key.index'] === 'table' ? table : undefined,
    hasGrown,
    isDone: hasFinished && !hasGrown && isClosed(old),
  };
}

/** A group follows one copy at a time. The controller checks the same of queues. */
async function checkGroupsHaveMoved(
  { client, signal }: StoreDeps,
  { name, configs }: StoreTopic,
): Promise<void> {
  if (!configs[COPY_CUTOVER]) return;
  const admin = client.admin();
  const stores: TopicDescription[] = [];
  for await (const page of topicPages(admin, { signal }))
    stores.push(...page.filter(({ keyIndex }) => keyIndex === 'events'));
  const sources = sourcesAmong(stores, configs[COPY_SOURCE]).map((each) => each.name);
  if (sources.length === 0) return;
  for (const { groupId, partitions } of await readingGroups(admin, { signal })) {
    const hasMoved = partitions.some(({ topic, offset }) => topic === name && offset >= 0);
    const old = partitions.find(({ topic }) => sources.includes(topic))?.topic;
    if (hasMoved || old === undefined) continue;
    const advice = `let it finish ${old} with \`topics: ['${old}', '${name}']\`, or delete the group`;
    throw refused(unmovedText(`group ${groupId}`, name, advice));
  }
}

/** A group goes on from its offsets in the target, so it would get from both what is copied now. */
async function checkGroupsInBoth(
  { client, signal }: StoreDeps,
  from: string,
  copy: StoreTopic,
): Promise<void> {
  const ends = copy.configs[COPY_SOURCE]
    ? parseCutover(copy.configs[COPY_CUTOVER])?.sourceEnds
    : [];
  if (ends === undefined) return;
  for (const { groupId, partitions } of await readingGroups(client.admin(), { signal })) {
    const readsAdded = partitions.some(
      ({ topic, partition, offset, memberId }) =>
        topic === from && (memberId !== '' || offset > (ends[partition] ?? -1)),
    );
    if (readsAdded && partitions.some(({ topic, offset }) => topic === copy.name && offset >= 0))
      throw refused(
        `group ${groupId} has offsets in ${copy.name}, so it would get events of ${from} twice; stop its members that read ${copy.name} until the copy is done, and run: varve group delete-offsets ${groupId} --topic ${copy.name}`,
      );
  }
}

/** Copies an event store while applications write to it. Then the new store takes its place. */
export class StoreCopy {
  step: 'resuming' | 'copying' | 'closing' | 'done' = 'resuming';
  readonly #deps: StoreDeps;
  readonly #plan: CopyPlan;
  #filling: Filling | undefined;
  /** By partition of the old store, where the next read begins, and the end that is known. */
  #positions: number[] = [];
  #ends: readonly number[] = [];

  constructor(deps: StoreDeps, plan: CopyPlan) {
    this.#deps = deps;
    this.#plan = plan;
  }

  /** The events that the new store has. */
  get count(): number {
    return this.#filling?.count ?? 0;
  }

  /** The offsets of the old store that are known and not read yet. */
  get left(): number {
    return this.#ends.reduce((sum, end, at) => sum + Math.max(0, end - this.#positions[at]!), 0);
  }

  get splitAppends(): number {
    return this.#filling?.splitAppends ?? 0;
  }

  get firstOffset(): number {
    return this.#filling?.firstOffset ?? 0;
  }

  async run({ keepsOpen = false }: CopyOptions = {}): Promise<void> {
    try {
      await this.#copy(keepsOpen);
    } catch (error) {
      if (!VarveError.is(error) || error.code !== 'POLICY_VIOLATION') throw error;
      // A second command may have finished, and applications may have begun to write.
      const { old, target } = this.#plan;
      if (!(await planCopy(this.#deps, old.topic.name, target)).isDone) throw error;
      this.step = 'done';
    }
  }

  async #copy(keepsOpen: boolean): Promise<void> {
    const { old } = this.#plan;
    const filling = await this.#begin();
    this.step = 'copying';
    // Writers that are faster than the copy would keep it from ever ending.
    for (let before = Number.POSITIVE_INFINITY; ;) {
      const count = await this.#copyTo(filling, await endsOf(old));
      if (count <= SHORT_REST || count >= before) break;
      before = count;
    }
    if (keepsOpen) return;
    this.step = 'closing';
    const ends = await closeStore(old);
    await this.#copyTo(filling, ends);
    await this.#finish(filling, ends);
    this.step = 'done';
  }

  async #finish(filling: Filling, ends: readonly number[]): Promise<void> {
    const { old, target } = this.#plan;
    // In a store that was filled itself, an empty partition ends at a high offset.
    const isEmpty = (end: number) => old.topic.configs[COPY_SOURCE] && end % OFFSET_STEP === 0;
    const cutover = formatCutover({
      sourceEnds: ends.map((end) => (isEmpty(end) ? 0 : end)),
      ends: filling.partitions.map(({ end }) => end),
    });
    const settings = { [SOURCE_END]: sumOf(ends) };
    try {
      await filling.finish({ ...settings, [COPY_CUTOVER]: cutover });
    } catch (error) {
      if (!VarveError.is(error) || error.code !== 'INVALID_CONFIG') throw error;
      this.#deps.warn(
        `queues and groups get all events of ${target.name} again, unless you start them at its end before applications write to it (${error.message})`,
      );
      await filling.finish(settings);
    }
  }

  async #begin(): Promise<Filling> {
    const { old, target, existing, snapshots } = this.#plan;
    const { topicId: id, partitionCount } = old.topic;
    const firstOffset = firstOffsetAbove(Math.max(...(await endsOf(old))));
    const store = existing ?? (await createTarget(this.#deps, target, id));
    checkTarget(store, target, id);
    const filling = new Filling(store, { id, partitionCount, firstOffset, mayDiffer: false });
    this.#filling = filling;
    await filling.resume();
    await filling.claim();
    if (snapshots !== undefined) await this.#createSnapshots(store.topic, snapshots);
    // A hash that gives one old partition can give only some of the new ones.
    const step = commonDivisor(partitionCount, target.partitionCount);
    this.#positions = Array.from({ length: partitionCount }, (_, from) => {
      const fed = filling.partitions.filter((_, to) => to % step === from % step);
      return Math.min(...fed.map((partition) => partition.positionIn(from)));
    });
    return filling;
  }

  async #createSnapshots(store: StoreTopic, { configs }: StoreTopic): Promise<void> {
    const { client, signal } = this.#deps;
    const { name, partitionCount, replicationFactor } = store;
    const table = { name: snapshotTableOf(name), partitionCount, replicationFactor, configs };
    await client.admin().createTopic(table, { ifNotExists: true, signal });
  }

  /** A store that was filled itself begins high, which would count as work that is left. */
  async #skipEmptyStarts(ends: readonly number[]): Promise<void> {
    for (const [partition, end] of ends.entries()) {
      if (this.#positions[partition] !== 0) continue;
      for await (const piece of this.#plan.old.read(partition, 0, end)) {
        const first = splitBatches(piece.batches).find(({ recordCount }) => recordCount > 0);
        this.#positions[partition] = Math.min(first?.baseOffset ?? piece.nextOffset, end);
        if (first !== undefined) break;
      }
    }
  }

  /** Returns how many events it has read. */
  async #copyTo(filling: Filling, ends: readonly number[]): Promise<number> {
    const { old, target } = this.#plan;
    if (Math.max(...ends) > filling.firstOffset)
      throw refused(
        `the versions of ${old.topic.name} have reached those of ${target.name}; delete ${target.name}, and copy again`,
      );
    this.#ends = ends;
    if (old.topic.configs[COPY_SOURCE]) await this.#skipEmptyStarts(ends);
    let count = 0;
    for (const [partition, end] of ends.entries()) {
      for await (const piece of old.read(partition, this.#positions[partition]!, end)) {
        for (const append of appendsOf(piece, this.#positions[partition]!, end, old.idsFromMs)) {
          filling.add(partition, append);
          count += append.length;
        }
        this.#positions[partition] = Math.min(piece.nextOffset, end);
        await filling.pace();
      }
    }
    await filling.flush();
    return count;
  }
}

export const endsOf = async (store: Store): Promise<number[]> =>
  (await store.ends()).map(({ endOffset }) => endOffset);

const sumOf = (ends: readonly number[]): string =>
  `${ends.reduce((sum, end) => sum + BigInt(end), 0n)}`;

const commonDivisor = (a: number, b: number): number => (b === 0 ? a : commonDivisor(b, a % b));
