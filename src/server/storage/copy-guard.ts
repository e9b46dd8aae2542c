import { PeriodicTask } from '../../base/env/periodic-task.ts';
import type { Clock, FileSystem, Timers } from '../../base/env/ports.ts';
import { replaceFile } from '../../base/env/replace-file.ts';
import { IdentityError } from '../../core/log/disk/identity.ts';
import type { BrokerImage } from '../../core/metadata/image.ts';
import type { Introduction } from '../../core/quorum/bootstrap/bootstrap.ts';
import {
  addressesToAsk,
  findCopy,
  hasMoved,
  listsOtherAddresses,
  type Whereabouts,
} from '../../core/quorum/bootstrap/copy-check.ts';

/**
 * Holds the index at which the metadata log ended when the node moved together with other voters.
 * It is never removed, as a copy must keep away from the originals after a restart, too. It rules
 * out only registrations up to that index, and never an address that is listed or that a peer
 * announces.
 */
const MOVED_FILE = 'moved-at';
const ASK_AGAIN_MS = 3_000;

export interface CopyGuardDeps {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Asks which node runs at an address, without telling it this node's address. */
  ask(address: string): Promise<Introduction | undefined>;
  /** Whether the leader of this node's quorum listens there. It may have several addresses. */
  isLeaderAt(address: string): boolean;
}

/** Keeps a node that runs on a copy of a data directory away from the cluster of the original. */
export class CopyGuard {
  readonly #directory: string;
  readonly #where: Whereabouts;
  readonly #deps: CopyGuardDeps;
  /** By the broker epoch of a registration from before the move. */
  readonly #askedAtMs = new Map<number, number>();
  readonly #confirmed = new Set<number>();
  #movedAt = -1;
  readonly #closed = new AbortController();

  constructor(directory: string, where: Whereabouts, deps: CopyGuardDeps) {
    this.#directory = directory;
    this.#where = where;
    this.#deps = deps;
  }

  /**
   * Must resolve before the node takes part in the quorum.
   *
   * @param lastIndex the end of the metadata log
   * @throws IdentityError if the original runs
   */
  async check(lastIndex: number): Promise<void> {
    const { files } = this.#deps;
    const isMoved = hasMoved(this.#where);
    const isRelisted = listsOtherAddresses(this.#where);
    const error = isMoved || isRelisted ? await this.#ask() : undefined;
    if (error !== undefined) throw error;
    const path = `${this.#directory}/${MOVED_FILE}`;
    // A node that has never registered has no recorded address to compare.
    if (isRelisted && (isMoved || !this.#where.recorded.has(this.#where.self.id))) {
      await replaceFile(files, this.#directory, MOVED_FILE, Buffer.from(`${lastIndex}\n`));
    }
    if ((await files.stat(path)) === undefined) return;
    this.#movedAt = Number.parseInt(Buffer.from(await files.readFile(path)).toString(), 10);
  }

  /**
   * Asks again until `close`, as the original may have been down. A copy finds no leader meanwhile.
   */
  watch(onCopy: (error: IdentityError) => void): void {
    const { signal } = this.#closed;
    const run = async (): Promise<void> => {
      const error = await this.#ask();
      if (error === undefined || signal.aborted) return;
      this.close();
      onCopy(error);
    };
    const name = 'look for the original node';
    new PeriodicTask(this.#deps, { name, intervalMs: ASK_AGAIN_MS, run, signal }).start();
  }

  /**
   * Whether this node may dial the address of a registration. Voters that have moved together may
   * be copies whose originals were down when they asked. The old addresses would lead to those.
   * So a broker that has stayed is first asked whether it follows the same leader. Callers retry.
   */
  mayDial(broker: BrokerImage): boolean {
    if (broker.brokerEpoch > this.#movedAt || this.#confirmed.has(broker.brokerEpoch)) return true;
    void this.#confirm(broker);
    return false;
  }

  close(): void {
    this.#closed.abort();
  }

  async #confirm({ nodeId, brokerEpoch, peerAddress }: BrokerImage): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs();
    const askedAtMs = this.#askedAtMs.get(brokerEpoch) ?? Number.NEGATIVE_INFINITY;
    if (peerAddress === '' || this.#where.listed.has(nodeId) || nowMs - askedAtMs < ASK_AGAIN_MS)
      return;
    this.#askedAtMs.set(brokerEpoch, nowMs);
    const theirs = (await this.#deps.ask(peerAddress))?.formed?.leader?.address;
    if (theirs && this.#deps.isLeaderAt(theirs)) this.#confirmed.add(brokerEpoch);
  }

  async #ask(): Promise<IdentityError | undefined> {
    const responses = await Promise.all(
      addressesToAsk(this.#where).map(async (address) => {
        const response = await this.#deps.ask(address);
        return response === undefined ? [] : [[address, response] as const];
      }),
    );
    const found = findCopy(this.#where, new Map(responses.flat()));
    if (found === undefined) return undefined;
    const folder = this.#directory;
    return new IdentityError(
      `${folder} seems to be a copy, and this node does not start: ${found}. If nodes have moved, stop the old ones first. To make a new cluster of a copy, run "varve quorum recover ${folder} --clone", and start it with a list of voters that names only copies`,
    );
  }
}
