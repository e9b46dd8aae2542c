import type { Violation } from '../checkers/all.ts';
import { decisionIn, INITIAL, nameIn, stateAfter } from './entity-model.ts';
import type {
  KeyHistory,
  LoggedRecord,
  SeenRecord,
  SeenVersions,
  Version,
  Write,
} from './key-history.ts';
import { KEY_TOPICS, type KeyTopic, partitionOfKey } from './key-topics.ts';

/**
 * The log gives the order of all writes, so no search for one is needed. A position is a state of a
 * partition: position 5 is the one after the records 0 to 4.
 */
class KeyedLog {
  readonly topic: KeyTopic;
  readonly records: readonly LoggedRecord[];
  readonly #partition: number;
  readonly #byKey: ReadonlyMap<string, LoggedRecord[]>;
  readonly #byId: ReadonlyMap<string | undefined, LoggedRecord[]>;

  constructor(history: KeyHistory, topic: KeyTopic, partition: number) {
    this.topic = topic;
    this.#partition = partition;
    this.records = history.log(topic, partition);
    this.#byKey = Map.groupBy(this.records, ({ key }) => key);
    this.#byId = Map.groupBy(this.records, ({ id }) => id);
  }

  has(topic: KeyTopic, key: string): boolean {
    return topic === this.topic && partitionOfKey(topic, key) === this.#partition;
  }

  of(key: string): readonly LoggedRecord[] {
    return this.#byKey.get(key) ?? [];
  }

  /** The first offset of each copy of a write. */
  placesOf({ id }: Write): number[] {
    return (this.#byId.get(id) ?? []).map(({ offset }) => offset);
  }

  versionAt(key: string, position: number): Version {
    const last = this.of(key).findLast(({ offset }) => offset < position);
    return last === undefined || (this.topic.isTable && last.value === null) ? 'none' : last.offset;
  }

  /** The events of a key that no marker has erased. */
  eventsAt(key: string, position: number): LoggedRecord[] {
    const records = this.of(key).filter(({ offset }) => offset < position);
    return records.slice(records.findLastIndex(({ value }) => value === null) + 1);
  }

  stateAt(key: string, position: number): number {
    return this.eventsAt(key, position).reduce(
      (state, { value }) => stateAfter(state, value!),
      INITIAL,
    );
  }

  /** The first position from `least` on at which all keys have these versions. */
  firstWith(versions: SeenVersions, least: number): number | undefined {
    const changes = [...versions.keys()].flatMap((key) => this.of(key).map((r) => r.offset + 1));
    return [least, ...changes.filter((at) => at > least).sort((a, b) => a - b)].find((at) =>
      [...versions].every(([key, version]) =>
        version === 'empty'
          ? this.eventsAt(key, at).length === 0
          : this.versionAt(key, at) === version,
      ),
    );
  }
}

type KeyChecker = (history: KeyHistory, log: KeyedLog) => Iterable<string>;

const listed = (records: readonly SeenRecord[]): string =>
  records.map(({ offset, value }) => `${offset}:${value?.trim() ?? 'null'}`).join(' ');

const textOf = (versions: SeenVersions): string =>
  [...versions].map(([key, version]) => `${key}@${version}`).join(' ');

const writesTo = ({ writes }: KeyHistory, log: KeyedLog): Write[] =>
  writes.filter(({ topic, records }) => log.has(topic, records[0]!.key));

/** A success is stored once, an unknown outcome at most once, and a refused append never. */
function* appendsAreStoredOnce(history: KeyHistory, log: KeyedLog): Iterable<string> {
  for (const write of writesTo(history, log)) {
    const { id, successes, refusal } = write;
    const places = log.placesOf(write);
    if (places.length > 1) yield `${id} is stored at the offsets ${places}`;
    if (places.length === 0 && successes.length > 0) yield `${id} has succeeded, and is not stored`;
    if (places.length > 0 && refusal !== undefined) yield `${id} got ${refusal}, and is stored`;
  }
}

/**
 * The log consists of whole appends, and nothing else. An `erase` with an unknown outcome accounts
 * for one marker.
 */
function* appendsAreWhole(history: KeyHistory, log: KeyedLog): Iterable<string> {
  const byId = new Map(writesTo(history, log).map((write) => [write.id, write]));
  const unsure = [...byId.values()].filter(
    ({ records, successes, refusal }) =>
      !log.topic.isTable &&
      records[0]!.value === null &&
      successes.length === 0 &&
      refusal === undefined,
  );
  const takeUnsure = ({ key }: LoggedRecord): Write | undefined => {
    const index = unsure.findIndex(({ records }) => records[0]!.key === key);
    return index < 0 ? undefined : unsure.splice(index, 1)[0];
  };
  for (let at = 0; at < log.records.length;) {
    const first = log.records[at]!;
    const records = (byId.get(first.id ?? '') ?? takeUnsure(first))?.records;
    const isWhole = records?.every(({ key, value }, index) => {
      const found = log.records[at + index];
      return found?.offset === at + index && found.key === key && nameIn(found.value) === value;
    });
    if (!isWhole) return yield `no whole append begins at offset ${at} of ${log.topic.name}`;
    at += records!.length;
  }
}

/** So of the appends that expect one version of a key and write to it, at most one is stored. */
function* conditionsHeld(history: KeyHistory, log: KeyedLog): Iterable<string> {
  for (const write of writesTo(history, log)) {
    for (const at of log.placesOf(write)) {
      for (const [key, expected] of write.conditions) {
        const actual = log.versionAt(key, at);
        if (actual !== expected)
          yield `${write.id} expects ${key}@${expected}, and is stored after ${key}@${actual}`;
      }
    }
  }
}

/** Each success, also that of a repeat, tells the versions that the stored records gave. */
function* toldVersionsAreStored(history: KeyHistory, log: KeyedLog): Iterable<string> {
  for (const write of writesTo(history, log)) {
    const [at] = log.placesOf(write);
    if (at === undefined) continue;
    const end = at + write.records.length;
    const stored = new Map(write.records.map(({ key }) => [key, log.versionAt(key, end)]));
    for (const { versions } of write.successes) {
      if (versions === undefined) continue;
      const isSame = [...stored].every(([key, version]) => versions.get(key) === version);
      if (!isSame) yield `${write.id} was told ${textOf(versions)}, and gave ${textOf(stored)}`;
    }
  }
}

/**
 * Each call takes effect at a position, and no call at an earlier one than a call that had ended
 * before it began. That holds across the keys of a partition. The earliest position that fits is
 * always the best choice.
 */
function* keysAreLinearizable(history: KeyHistory, log: KeyedLog): Iterable<string> {
  const writes = writesTo(history, log).flatMap((write) =>
    log.placesOf(write).map((at) => ({
      what: `${write.id} at offset ${at}`,
      began: write.began,
      ended: write.successes[0]?.ended ?? Number.MAX_SAFE_INTEGER,
      place: (least: number) => (at >= least ? at + write.records.length : undefined),
    })),
  );
  const observations = history.observations
    .filter(({ topic, versions }) => log.has(topic, [...versions.keys()][0]!))
    .map(({ what, began, ended, versions }) => ({
      what: `${what} with ${textOf(versions)}`,
      began,
      ended,
      place: (least: number) => log.firstWith(versions, least),
    }));
  const moments = [...writes, ...observations]
    .flatMap((call) => [call.began, call.ended].map((time) => ({ time, call })))
    .sort((a, b) => a.time - b.time);
  const positions = new Map<object, number>();
  let reached = { position: 0, what: 'nothing' };
  for (const { time, call } of moments) {
    if (time === call.began) {
      const position = call.place(reached.position);
      if (position !== undefined) positions.set(call, position);
      else yield `${call.what} fits no state of ${log.topic.name} after ${reached.what}`;
    } else if ((positions.get(call) ?? 0) > reached.position) {
      reached = { position: positions.get(call)!, what: call.what };
    }
  }
}

/**
 * Readers get the events since the newest marker, each once and in order, and of a table the record
 * with its version. That version is linearizable, so no read that begins after an erasure gives
 * older events.
 */
function* readersSeeTheLog({ readings }: KeyHistory, log: KeyedLog): Iterable<string> {
  for (const { what, topic, key, after, upTo, records } of readings) {
    if (!log.has(topic, key)) continue;
    const wanted = topic.isTable
      ? log.of(key).filter(({ offset }) => offset === upTo)
      : log.eventsAt(key, upTo + 1).filter(({ offset }) => offset > after);
    if (listed(records) !== listed(wanted))
      yield `${what} gave [${listed(records)}] of ${key}, not [${listed(wanted)}]`;
  }
}

/**
 * A subscriber gets each event once and in order. It skips only what was erased, and hears of that
 * first.
 */
function* subscribersMissNothing({ subscriptions }: KeyHistory, log: KeyedLog): Iterable<string> {
  for (const { topic, key, records } of subscriptions) {
    if (!log.has(topic, key)) continue;
    const all = log.of(key);
    let last = -1;
    for (const record of records) {
      const at = all.findIndex(({ offset }) => offset === record.offset);
      const beginsAfterMarker = last === -1 && all[at - 1]?.value === null;
      const isNext = at === last + 1 || (at > last && (record.value === null || beginsAfterMarker));
      if (!isNext || record.value !== all[at]!.value) {
        yield `a subscriber of ${key} got ${listed([record])}, and the log has [${listed(all.slice(last + 1, last + 2))}] next`;
        break;
      }
      last = at;
    }
  }
}

/**
 * The events of a command name the state that they were decided on. It is the state just before
 * them.
 */
function* commandsSawTheTrueState(history: KeyHistory, log: KeyedLog): Iterable<string> {
  for (const write of writesTo(history, log)) {
    for (const at of log.placesOf(write)) {
      const { key, value } = log.records.find(({ offset }) => offset === at)!;
      const seen = decisionIn(value);
      if (seen !== undefined && seen !== log.stateAt(key, at))
        yield `${write.id} was decided on the state ${seen} of ${key}, and is stored after ${log.stateAt(key, at)}`;
    }
  }
}

/**
 * An entity gives the state that follows from the events up to its version, also from a cache or a
 * snapshot.
 */
function* statesFollowFromTheLog({ states }: KeyHistory, log: KeyedLog): Iterable<string> {
  for (const { what, topic, key, version, state } of states) {
    if (!log.has(topic, key)) continue;
    const wanted = log.stateAt(key, version === 'none' ? 0 : version + 1);
    if (state !== wanted)
      yield `${what} gave the state ${state} of ${key}@${version}, not ${wanted}`;
  }
}

/** A watcher of a table may skip a version, but never goes back. */
function* watchersGoForward({ watches }: KeyHistory, log: KeyedLog): Iterable<string> {
  for (const { topic, key, versions } of watches) {
    if (!log.has(topic, key)) continue;
    let position: number | undefined = 0;
    for (const [index, version] of versions.entries()) {
      position = log.firstWith(new Map([[key, version]]), position);
      if (position !== undefined) continue;
      yield `a watcher of ${key} saw the versions ${versions.slice(Math.max(0, index - 3), index + 1)}`;
      break;
    }
  }
}

const checkers: readonly KeyChecker[] = [
  appendsAreWhole,
  appendsAreStoredOnce,
  conditionsHeld,
  toldVersionsAreStored,
  keysAreLinearizable,
  readersSeeTheLog,
  subscribersMissNothing,
  commandsSawTheTrueState,
  statesFollowFromTheLog,
  watchersGoForward,
];

/** The logs of the history must be complete. */
export function keyViolationsOf(history: KeyHistory): Violation[] {
  const logs = KEY_TOPICS.flatMap((topic) =>
    Array.from({ length: topic.partitionCount }, (_, at) => new KeyedLog(history, topic, at)),
  );
  return checkers.flatMap((check) =>
    logs
      .flatMap((log) => [...check(history, log)])
      .map((problem) => ({ checker: check.name, problem })),
  );
}
