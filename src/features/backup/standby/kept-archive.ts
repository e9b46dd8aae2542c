import { crc32c } from '../../../base/codec/crc32c.ts';
import { forEachSettled } from '../../../base/env/concurrency.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { DEAD_LETTERS_SETTING } from '../../../base/model/topic-kinds.ts';
import { DamageError, type Store } from '../../../base/object-store/store.ts';
import { type MetadataImage, SCHEDULED_TOPIC, topicByName } from '../../../core/metadata/image.ts';
import { STANDBY_FILES_TOPIC } from '../../../core/metadata/standby-files.ts';
import { Archive, manifestName } from '../archive.ts';
import { StaleError } from '../cluster.ts';
import type { BackupDeps } from '../copies.ts';
import { BackupError, NotKeptError } from '../errors.ts';
import {
  type Chunk,
  chunksOf,
  type Entry,
  fileName,
  isPage,
  type Manifest,
  type TopicBackup,
} from '../manifest.ts';
import { pieceBytesOf } from '../restore/carry-out.ts';
import { historiesOf } from '../restore/history.ts';
import { AT_A_TIME, Transfer } from '../transfer.ts';
import { extentOf } from './copy.ts';
import { FileLog } from './file-log.ts';
import { type Rest, stateOf } from './prefetch.ts';
import type { StandbyWriter } from './standby-writer.ts';

const REPLICAS = 3;
const CONFIGS = {
  'cleanup.policy': 'delete',
  durability: 'durable',
  'segment.bytes': `${64 * 1024 * 1024}`,
};

/** A chunk keeps this name when a merge moves it to another file. */
const nameOf = (folder: string, { from, to, crc }: Chunk): string =>
  `${folder}${from}-${to}-${crc}`;

/**
 * What a promotion needs of a backup, on the standby itself: the manifest, the state of groups, queues
 * and schedules, and the records that the copies may lack. All else is read from the destination.
 */
export class KeptArchive extends Archive {
  readonly topicId: TopicId;
  /** All new records go to one partition, so after a long pause they may not fit. */
  maxRecordBytes: number = 1024 ** 3;
  /** The second has records, which leave as soon as the copies have them, as they may be erased. */
  readonly #logs: readonly [FileLog, FileLog];
  readonly #deps: BackupDeps;
  /** The names that the last `keep` has needed. */
  #needed = new Set<string>();

  /** Undefined if the standby keeps no files. */
  static async open(deps: BackupDeps, image: MetadataImage): Promise<KeptArchive | undefined> {
    const topic = topicByName(image, STANDBY_FILES_TOPIC);
    if (topic?.restore?.source !== STANDBY_FILES_TOPIC) return undefined;
    const pieceBytes = await pieceBytesOf(deps.cluster);
    const logOf = (partition: number) => new FileLog(deps.cluster, topic, partition, pieceBytes);
    const archive = new KeptArchive(deps, topic.topicId, [logOf(0), logOf(1)]);
    await archive.#sync();
    return archive;
  }

  /** Creates the topic if it is missing. @param known is returned if it is still of that topic */
  static async of(
    deps: BackupDeps,
    writer: StandbyWriter,
    known?: KeptArchive,
  ): Promise<KeptArchive> {
    let { image } = await writer.snapshot();
    if (topicByName(image, STANDBY_FILES_TOPIC) === undefined) {
      const [name, source] = [STANDBY_FILES_TOPIC, STANDBY_FILES_TOPIC];
      const topic = {
        name,
        source,
        partitionCount: 2,
        replicationFactor: REPLICAS,
        configs: CONFIGS,
        origins: [],
        growths: [],
        leaderEpoch: 0,
      };
      await writer.change({}, [{ topicId: '', topic }]);
      ({ image } = await writer.snapshot());
    }
    if (known && image.topics.has(known.topicId)) return known;
    const archive = await KeptArchive.open(deps, image);
    if (archive !== undefined) return archive;
    throw new BackupError(
      `the standby needs the name ${STANDBY_FILES_TOPIC}; exclude that topic from the backups`,
    );
  }

  private constructor(deps: BackupDeps, topicId: TopicId, logs: readonly [FileLog, FileLog]) {
    const { store } = deps.archive;
    super({
      location: store.location,
      get: async (name) => (await logs[0].get(name)) ?? (await store.get(name)),
      put: (name, bytes) => store.put(name, bytes),
      list: (folder) => store.list(folder),
      remove: (name) => store.remove(name),
    });
    this.#deps = deps;
    this.topicId = topicId;
    this.#logs = logs;
  }

  has(id: string): boolean {
    return this.#logs[0].has(manifestName(id));
  }

  override async readChunk(folder: string, chunk: Chunk): Promise<Uint8Array> {
    const name = nameOf(folder, chunk);
    const bytes = await this.#logs.find((log) => log.has(name))?.get(name);
    if (bytes === undefined) return await this.#deps.archive.readChunk(folder, chunk);
    if (crc32c(bytes) === chunk.crc) return bytes;
    throw new DamageError(name, `fails its checksum in ${STANDBY_FILES_TOPIC}; delete that topic`);
  }

  /**
   * Stores what the standby lacks of a backup, and so checks those files.
   *
   * @param all the records that the copies lack
   * @returns false if they are too many, so that it has kept only those which a follower leaves out
   */
  async keep(manifest: Manifest, all: readonly Rest[]): Promise<boolean> {
    const { cluster, transfer } = this.#deps;
    await this.#sync();
    let bytes = 0;
    for (const { history, isWanted } of all)
      for await (const chunk of this.chunks(history.folder, chunksOf(history), isWanted))
        bytes += chunk.bytes;
    const isFitting = bytes <= this.maxRecordBytes;
    const rests = isFitting
      ? all
      : all.map(
          ({ history }): Rest => ({ history, isWanted: ({ to }) => to > extentOf(history).end }),
        );
    const needed = new Set<string>();
    // The bytes count as copied only when the copies have them.
    const throttle = new Transfer(cluster.env, transfer.bytesPerSecond);
    const add = async (
      log: FileLog,
      name: string,
      read: () => Promise<Uint8Array>,
    ): Promise<void> => {
      needed.add(name);
      if (this.#logs.some((each) => each.has(name))) return;
      const file = await read();
      await log.put(name, file);
      await throttle.moved(file.length, cluster.signal);
    };
    const addFile = (name: string) => add(this.#logs[0], name, () => this.#deps.archive.read(name));
    const lasting = lastingIn(manifest);
    const addAll = async (rest: Rest, entries: readonly Entry[]): Promise<void> => {
      const { folder } = rest.history;
      for (const entry of entries.filter(rest.isWanted)) {
        if (!isPage(entry)) {
          const log = this.#logs[entry.to >= (lasting.get(folder) ?? Infinity) ? 0 : 1];
          await add(log, nameOf(folder, entry), () => this.readChunk(folder, entry));
        } else {
          const inner = await this.readPage(folder, entry);
          await addFile(fileName(folder, entry));
          await addAll(rest, inner);
        }
      }
    };
    const state = stateOf(manifest)
      .flatMap(historiesOf)
      .map((history) => ({ history, isWanted: () => true }));
    await forEachSettled([...state, ...rests], AT_A_TIME, (rest) =>
      addAll(rest, chunksOf(rest.history)),
    );
    await addFile(manifestName(manifest.id));
    await this.#sync();
    if (!this.#hasAll(needed))
      throw new StaleError(`another command has written to ${STANDBY_FILES_TOPIC}`);
    this.#needed = needed;
    return isFitting;
  }

  /** Drops what is no longer needed, once the copies have reached the backup that was kept last. */
  async trim({ id, topics }: Manifest): Promise<void> {
    const [lasting, records] = this.#logs;
    // Another follower is about to move the standby there.
    if ([...lasting.names].some((name) => name.startsWith('backups/') && name > manifestName(id)))
      return;
    const tails = topics
      .flatMap(historiesOf)
      .flatMap(({ folder, tail }) => tail.map((chunk) => nameOf(folder, chunk)));
    this.#needed = new Set([...[...this.#needed].filter((name) => lasting.has(name)), ...tails]);
    for (const log of this.#logs) await log.trim((name) => this.#needed.has(name), log === records);
  }

  /** False if the topic was deleted, or another command has trimmed it. */
  async isWhole(): Promise<boolean> {
    return await this.#sync().then(
      () => this.#hasAll(this.#needed),
      () => false,
    );
  }

  #hasAll(names: ReadonlySet<string>): boolean {
    return [...names].every((name) => this.#logs.some((log) => log.has(name)));
  }

  async #sync(): Promise<void> {
    await Promise.all(this.#logs.map((log) => log.catchUp()));
  }
}

/**
 * By folder, the offset from which chunks stay until the next backup: all of the state, and the newest
 * records of each partition, which tell whether a scheduled record has arrived.
 */
function lastingIn(manifest: Manifest): Map<string, number> {
  const hasSchedules = manifest.topics.some(({ name }) => name === SCHEDULED_TOPIC);
  const mayBeErased = ({ configs }: TopicBackup): boolean =>
    configs['key.index'] !== undefined || configs[DEAD_LETTERS_SETTING] === 'true';
  const targets = manifest.topics.filter((topic) => hasSchedules && !mayBeErased(topic));
  return new Map([
    ...targets.flatMap(historiesOf).map((each) => [each.folder, extentOf(each).end] as const),
    ...stateOf(manifest)
      .flatMap(historiesOf)
      .map(({ folder }) => [folder, 0] as const),
  ]);
}

/** An archive whose only backup is the one that the standby has moved to. It reads no destination. */
export async function keptBackup(
  deps: Omit<BackupDeps, 'archive'>,
  image: MetadataImage,
): Promise<Archive> {
  const { backup } = image.standby!;
  const store: Store = {
    location: 'the standby',
    get: (name) => Promise.reject(new NotKeptError(name)),
    async *list(folder) {
      if (folder === 'backups/') yield { name: manifestName(backup), bytes: 0, modifiedMs: 0 };
    },
    // Nothing prunes here, so leases are not needed.
    put: async () => {},
    remove: async () => {},
  };
  const archive = await KeptArchive.open({ ...deps, archive: new Archive(store) }, image);
  if (archive?.has(backup)) return archive;
  throw new BackupError(
    backup === ''
      ? 'this standby has not applied a backup yet'
      : `this standby lacks the files of backup ${backup}, so it needs the destination`,
  );
}
