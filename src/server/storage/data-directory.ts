import { dirname } from 'node:path';
import { type GivenSettings, parseSettings } from '../../base/config/parse-settings.ts';
import type { PauseStats } from '../../base/env/pause-watch.ts';
import { type Env, FileError, type FileSystem, StoreLockedError } from '../../base/env/ports.ts';
import { REPLACE_OR_RESTORE } from '../../base/model/damage-advice.ts';
import type { BrokerEpoch, NodeId } from '../../base/model/ids.ts';
import type { StateBudget } from '../../base/model/state-budget.ts';
import { recoveryKindOf } from '../../base/rpc/recovered-cluster-id.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Metrics } from '../../base/telemetry/metrics.ts';
import {
  IDENTITY_ADVICE,
  type Identity,
  IdentityError,
  nameCluster,
  openIdentity,
} from '../../core/log/disk/identity.ts';
import { CHECKPOINT_FILE, IDENTITY_FILE } from '../../core/log/format/file-names.ts';
import { logSettings } from '../../core/log/log-config.ts';
import { LogDirectory, type LogDirectoryOwner } from '../../core/log/log-directory.ts';
import type { BrokerImage } from '../../core/metadata/image.ts';
import { decodeMetadataRecord } from '../../core/metadata/metadata-record-codec.ts';
import {
  type MetadataMachine,
  MetadataQuorum,
  NO_PEERS,
} from '../../core/quorum/metadata-quorum.ts';
import { quorumSettings } from '../../core/quorum/quorum-config.ts';
import { DamagedMetadataError } from '../../core/quorum/storage/damaged-metadata-error.ts';
import { stateBudgetOf } from '../state-config.ts';
import { checkRefused, refuseOlderCopy } from './older-copy.ts';

export interface DataDirectoryOptions {
  readonly path: string;
  readonly nodeId: NodeId;
  /** Empty to accept the cluster id that the folder has. */
  readonly clusterId: string;
  /** True if a new folder joins other nodes, and must not form a cluster by itself. */
  readonly hasPeers?: boolean;
  readonly settings: GivenSettings;
  /** Threads of the pool that does file I/O. */
  readonly ioThreads: number;
  readonly pauseStats?: PauseStats;
}

/** The flusher leaves this many threads to other work. */
const RESERVED_THREADS = 2;

/**
 * The folder of a node. It is locked first, then its identity is checked, then its metadata are
 * loaded, then its logs are recovered. So nothing is written to a folder that is in use or belongs
 * to another node.
 */
export class DataDirectory {
  readonly quorum: MetadataQuorum;
  /** Whether the file system ignores the case of names. */
  readonly ignoresCase: boolean;
  /** For all state of the node, which begins with that of its logs. */
  readonly stateBudget: StateBudget;
  readonly #options: DataDirectoryOptions;
  readonly #env: Env;
  readonly #logger: Logger;
  #identity: Identity;
  #logs: LogDirectory | undefined;

  constructor(
    options: DataDirectoryOptions,
    env: Env,
    logger: Logger,
    opened: Pick<DataDirectory, 'identity' | 'quorum' | 'ignoresCase'>,
  ) {
    this.#options = options;
    this.#env = env;
    this.stateBudget = stateBudgetOf(options.settings, env.timers);
    this.#logger = logger;
    this.#identity = opened.identity;
    this.quorum = opened.quorum;
    this.ignoresCase = opened.ignoresCase;
  }

  /**
   * Locks the folder, making it if it is not there, and opens its metadata.
   *
   * @param onFatal called when the metadata can no longer be stored
   * @throws Error that says what to do if the folder is in use, is another's, or is damaged
   */
  static async open(
    options: DataDirectoryOptions,
    env: Env,
    logger: Logger,
    onFatal: (error: unknown) => void,
  ): Promise<DataDirectory> {
    const { path, nodeId, clusterId, settings, pauseStats, hasPeers = false } = options;
    await makeDirectories(env.files, path);
    await hideNames(path, env.files, logger);
    const config = parseSettings(quorumSettings, settings);
    const { snapshotIntervalEntries } = config;
    const quorum = await openQuorum(
      { dataDirectory: path, snapshotIntervalEntries, timing: config, pauseStats, onFatal },
      env,
      logger,
    );
    try {
      if (quorum.isBegun && (await env.files.stat(`${path}/${IDENTITY_FILE}`)) === undefined) {
        throw new IdentityError(
          `${path} holds the metadata of a cluster, but ${IDENTITY_FILE} is missing. ${IDENTITY_ADVICE}`,
        );
      }
      // An earlier start has synced the name of a folder that was used before.
      if (!quorum.isBegun) await syncNames(env.files, path);
      if (!quorum.isBegun && (await env.files.stat(`${path}/${CHECKPOINT_FILE}`)) !== undefined) {
        throw new IdentityError(
          `${path} holds logs of a cluster, but its metadata is gone. ${REPLACE_OR_RESTORE}`,
        );
      }
      // A folder without a cluster id was begun with other nodes, whatever the settings say now.
      const isNamedLater = hasPeers || quorum.isBegun;
      const claim = { nodeId, clusterId: clusterId || null, isNamedLater };
      const identity = await openIdentity(path, claim, env);
      if (hasPeers && identity.clusterId !== '' && !quorum.isBegun) {
        throw new IdentityError(
          `${path} is of cluster ${identity.clusterId}, but its metadata is gone: what this node has voted for is not known. ${REPLACE_OR_RESTORE}`,
        );
      }
      await checkRefused(path, env.files);
      const ignoresCase =
        (await env.files.stat(`${path}/${IDENTITY_FILE.toUpperCase()}`)) !== undefined;
      return new DataDirectory(options, env, logger, { identity, quorum, ignoresCase });
    } catch (error) {
      await quorum.close().catch(() => {});
      return rethrowWithAdvice(error);
    }
  }

  /**
   * Leads the metadata as the only node of the cluster, and forms that cluster in a new folder.
   * Resolves when `machine` has applied all committed entries.
   */
  async leadAlone(machine: MetadataMachine): Promise<void> {
    const { identity, quorum } = this;
    const self = { id: identity.nodeId, directoryId: identity.directoryId };
    const { voters, learners } = quorum.storedMembers;
    const others = [...voters, ...learners].filter(({ id }) => id !== self.id);
    if (others.length > 0) {
      const ids = others.map(({ id }) => id).join(', ');
      throw new IdentityError(
        `${this.#options.path} is of a cluster with nodes ${ids}: say where its nodes are (--voters, or controller.quorum.voters)`,
      );
    }
    // A crash before this has left an identity without a cluster; the next start forms it.
    if (!quorum.isBegun) await quorum.begin({ voters: [self], learners: [] });
    quorum.start(self, NO_PEERS, machine);
    await quorum.read();
  }

  get path(): string {
    return this.#options.path;
  }

  get identity(): Identity {
    return this.#identity;
  }

  /** Stores the cluster id durably. */
  async nameCluster(clusterId: string): Promise<void> {
    const { path } = this.#options;
    this.#identity = await nameCluster(path, this.#identity, clusterId, this.#env);
  }

  /** Refuses a voter of the old cluster that already has the id of the recovered one. */
  checkRecoveryEnded(): void {
    const { clusterId, nodeId } = this.#identity;
    const [first] = this.quorum.storedRecords();
    const record = first && decodeMetadataRecord(first);
    if (record?.type !== 'cluster' || !recoveryKindOf(clusterId, record.clusterId)) return;
    if (!this.quorum.storedMembers.voters.some(({ id }) => id === nodeId)) return;
    throw new IdentityError(
      `"varve quorum recover" or "varve quorum rejoin" was interrupted in ${this.#options.path}; run it again`,
    );
  }

  /** See `refuseOlderCopy`. */
  async refuseOlderCopy(known: BrokerImage | undefined, lastEpoch: BrokerEpoch): Promise<void> {
    const { directoryId } = this.#identity;
    const { path } = this.#options;
    await refuseOlderCopy(path, known, { directoryId, lastEpoch }, this.#env.files);
  }

  /** Opens and recovers all logs. */
  async openLogs(owner: LogDirectoryOwner, metrics: Metrics): Promise<LogDirectory> {
    const { path, settings, ioThreads } = this.#options;
    this.#logs = await LogDirectory.open(
      {
        path,
        config: parseSettings(logSettings, settings),
        flusherConcurrency: Math.max(1, ioThreads - RESERVED_THREADS),
      },
      { ...this.#env, metrics, budget: this.stateBudget },
      owner,
      this.#logger,
    ).catch(rethrowWithAdvice);
    return this.#logs;
  }

  /** Flushes everything, records a clean stop, and unlocks the folder. */
  async close(): Promise<void> {
    try {
      await this.#logs?.close();
    } finally {
      await this.quorum.close();
    }
  }
}

/**
 * The files are closed to other users, but the names in the folder tell the topics. A folder that
 * has files already may serve others, too, so it stays as it is.
 */
async function hideNames(path: string, files: Env['files'], logger: Logger): Promise<void> {
  const isOpen = async () => (await files.stat(path))?.isOpenToAll === true;
  if (!(await isOpen())) return;
  // This fails if another user owns the folder.
  if ((await files.list(path)).every((name) => name === 'lost+found'))
    await files.closeToOthers?.(path).catch(() => {});
  if (await isOpen())
    logger.warn(
      { path },
      'every user of this machine can list the topics in the data directory; chmod 700 ends that',
    );
}

function rethrowWithAdvice(cause: unknown): never {
  if (!(cause instanceof FileError) || cause.code !== 'EIO') throw cause;
  throw new Error(
    `${cause.message}; if that happens again, the node needs another disk. ${REPLACE_OR_RESTORE}`,
    { cause },
  );
}

async function openQuorum(
  options: Parameters<typeof MetadataQuorum.open>[0],
  env: Env,
  logger: Logger,
): Promise<MetadataQuorum> {
  try {
    return await MetadataQuorum.open(options, env, logger);
  } catch (cause) {
    if (cause instanceof FileError && cause.code === 'EACCES') {
      throw new Error(
        `${cause.message}; run varve as the user who owns the data directory, or give it to this user: chown -R USER ${options.dataDirectory}`,
        { cause },
      );
    }
    if (cause instanceof FileError && cause.code === 'LEVEL_CORRUPTION')
      throw new DamagedMetadataError(options.dataDirectory, cause.message, { cause });
    if (!(cause instanceof StoreLockedError)) rethrowWithAdvice(cause);
    throw new Error(
      `the data directory ${options.dataDirectory} is in use by another broker; stop that one, or give another --data-dir`,
      { cause },
    );
  }
}

/** Makes a folder and its missing parents. */
async function makeDirectories(files: FileSystem, path: string): Promise<void> {
  const found = await files.stat(path);
  if (found?.kind === 'directory') return;
  if (found !== undefined) throw new Error(`${path} is a file; give a folder for the data`);
  const parent = dirname(path);
  if (parent !== path) await makeDirectories(files, parent);
  await files.makeDirectory(path);
}

/**
 * Syncs the names of a folder and of all its parents, also those that existed. An earlier start may
 * have died right after it made them.
 */
async function syncNames(files: FileSystem, path: string): Promise<void> {
  const parent = dirname(path);
  if (parent === path) return;
  try {
    await files.syncDirectory(parent);
  } catch (error) {
    // This process cannot have made anything in a folder that it may not read, or above it.
    if (error instanceof FileError && error.code === 'EACCES') return;
    throw error;
  }
  await syncNames(files, parent);
}
