import type { Client } from '../../../src/client/api/client.ts';
import { sleep } from '../actors/scene.ts';
import type { ReplicaCheck } from '../cluster/compare-replicas.ts';
import { drawKey, type KeyScene, whileWriting } from './key-actors.ts';
import type { KeyHistory, Write } from './key-history.ts';
import { ERASED_PARTITION, EVENTS, partitionOfKey, SNAPSHOTS } from './key-topics.ts';
import { conflictsOf, LibraryUser, passingCodeOf } from './key-users.ts';

const MAX_WAIT_MS = 2_000;

/** Erases keys that all others go on using, and reads each one at once. */
export async function eraseKeys(scene: KeyScene, client: Client): Promise<void> {
  const { keys } = scene;
  const random = scene.random.fork('eraser');
  const reader = new LibraryUser(client, keys, random);
  for (let count = 0; !scene.isOver();) {
    const key = drawKey(scene, random);
    if (partitionOfKey(EVENTS, key) !== ERASED_PARTITION) continue;
    const expected = random.chance(0.3) ? await reader.read(EVENTS, key) : undefined;
    const write = keys.begin({
      id: `erasure/${count++}`,
      topic: EVENTS,
      records: [{ key, value: null }],
      conditions: new Map(expected === undefined ? [] : [[key, expected]]),
    });
    const version = await whileWriting(
      scene,
      erase(keys, client, write, random.pick([30, MAX_WAIT_MS, MAX_WAIT_MS])),
    );
    await reader.read(EVENTS, key);
    if (version !== undefined) await checkSnapshot(scene, client, key, version);
    await sleep(scene, random.below(12));
  }
}

/** Returns the version of the marker, if the call has succeeded. */
async function erase(
  keys: KeyHistory,
  client: Client,
  write: Write,
  timeoutMs: number,
): Promise<number | undefined> {
  const { key } = write.records[0]!;
  const options = { expected: write.conditions.get(key) ?? ('any' as const), timeoutMs };
  try {
    const { id, version } = await client.eventStore(EVENTS.name).erase(key, options);
    write.id = id;
    keys.succeeded(write, new Map([[key, version]]));
    keys.count('erasures');
    return version;
  } catch (error) {
    const actual = conflictsOf(error);
    if (actual !== undefined) keys.conflicted(write, actual);
    else if (passingCodeOf(error) !== 'OUTCOME_UNKNOWN') write.refusal = passingCodeOf(error);
    return undefined;
  }
}

/** After an erasure the snapshot of a key must not hold a state from before the marker. */
async function checkSnapshot(
  scene: KeyScene,
  client: Client,
  key: string,
  marker: number,
): Promise<void> {
  const table = client.table(SNAPSHOTS.name, { value: 'string' });
  try {
    const { value = '{}' } = await table.get(key, { timeoutMs: MAX_WAIT_MS });
    const { version = marker } = JSON.parse(value);
    if (version < marker)
      scene.history.complaints.push(
        `${key} was erased at offset ${marker}, and has a snapshot of version ${version}`,
      );
  } catch (error) {
    passingCodeOf(error);
  }
}

/**
 * A replica has the records of the log and no others. It may lack only those that a later marker of
 * their key erases.
 */
export const lacksOnlyErased =
  (history: KeyHistory): ReplicaCheck =>
  (records) => {
    const log = history.log(EVENTS, ERASED_PARTITION);
    if (records.length < log.length) history.count('replicas without erased events');
    const stored = new Map(records.map((record) => [record.offset, record]));
    const markers = new Map(
      log.filter(({ value }) => value === null).map(({ key, offset }) => [key, offset]),
    );
    const lost = log.filter(
      ({ key, offset }) => !stored.has(offset) && offset >= (markers.get(key) ?? 0),
    );
    const foreign = records.filter(
      ({ offset, key, value }) => log[offset]?.key !== key || log[offset].value !== value,
    );
    return [...new Set([...lost, ...foreign].map(({ key }) => key))];
  };
