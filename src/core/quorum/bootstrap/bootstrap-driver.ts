import { type Backoff, backoffMs } from '../../../base/env/backoff.ts';
import type { Random, Timers } from '../../../base/env/ports.ts';
import { randomId } from '../../../base/env/random-id.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { tooOldText } from '../../../base/model/features.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { nodesText } from '../../../base/model/problems.ts';
import { isOutcome } from '../../../base/rpc/error-message.ts';
import { call, type HandlerTable } from '../../../base/rpc/method.ts';
import {
  type Channel,
  RpcError,
  type TlsOptions,
  type Transport,
} from '../../../base/rpc/transport.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import { type Configuration, isMember, type Member, sameMember } from '../../raft/configuration.ts';
import {
  type BootstrapDecision,
  decide,
  type FormedCluster,
  type Introduction,
} from './bootstrap.ts';
import {
  type IntroduceRequest,
  type IntroduceResponse,
  introduceMethod,
} from './introduce-codec.ts';

const BETWEEN_ROUNDS: Backoff = { firstMs: 100, maxMs: 1_000, factor: 1.2 };
const ASK_TIMEOUT_MS = 2_000;
/** Longer than `ASK_TIMEOUT_MS`, as joining takes a commit. */
const JOIN_TIMEOUT_MS = 10_000;
const MAX_RESPONSE_BYTES = 1024 * 1024;
/** A node without a leader looks for one this many times before it logs that. */
const SILENT_ROUNDS = 3;
/**
 * Most addresses that are remembered as silent. Other nodes announce them, and may announce any
 * number.
 */
const UNANSWERED_MAX = 100;

export interface BootstrapOptions {
  readonly self: Member;
  /** The cluster that the node must belong to; empty for any. */
  readonly clusterId: string;
  /** The addresses of the listed voters, including this node if it is one. */
  readonly voters: ReadonlyMap<NodeId, string>;
  /** Where this node listens for its peers. */
  readonly address: string;
  readonly processId: string;
  readonly tls?: TlsOptions;
}

/** What an empty node stores to become part of a cluster. */
export interface Beginning {
  readonly clusterId: string;
  /** The members the cluster was formed with; `null` on a node that joins. */
  readonly initial: Configuration | null;
}

export interface BootstrapDeps {
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly transport: Transport;
  /**
   * Stores first the beginning of the log (`beginStorage`), then the cluster id of the data
   * directory, both durably. The second step decides: without it the node is still empty, and does
   * both again after a crash.
   */
  begin(beginning: Beginning): Promise<void>;
  /**
   * A node that is in this cluster, or joins it, has announced its address (`Peers.learnAddress`).
   */
  heardOf(member: Member, address: string): void;
  /** Whether this node refuses the version of another one. */
  isTooOld?(id: NodeId): boolean;
  /** The free space on this node's disk. */
  freeBytes?(): Promise<number>;
}

/** A node that belongs to a cluster. */
export interface FormedOwner {
  formed(): FormedCluster;
  /**
   * Adds a learner, unless it is one already, and resolves when that is committed. Called only
   * while `formed` says that this node leads. If it throws an outcome, the asking node is told and
   * asks again.
   */
  onJoin(member: Member, address: string): Promise<void>;
  /** A node that is empty, or that asks to join this cluster again, has introduced itself. */
  onApplicant?(member: Member, freeBytes: number, isEmpty: boolean): void;
}

/** With `let-in`, the leader has added this node, and that is committed. */
type RoundOutcome = BootstrapDecision | { readonly kind: 'let-in'; readonly clusterId: string };

/**
 * Introduces this node to others. An empty node asks the listed voters again and again until it may
 * begin; `decide` interprets their responses.
 */
export class Bootstrap {
  readonly #options: BootstrapOptions;
  readonly #deps: BootstrapDeps;
  readonly #closing = new AbortController();
  #seen: readonly Member[] = [];
  #freeBytes = 0;
  /** The node is empty and asks the listed voters. */
  #isAsking = false;
  #owner: (Pick<FormedOwner, 'formed'> & Partial<FormedOwner>) | undefined;
  #wake: () => void = () => {};
  /** The last logged reasons, so that each is logged once. */
  #trouble = '';
  #loggedTwin = '';
  /** The last logged reason for each silent address. */
  readonly #unanswered = new Map<string, string>();

  constructor(options: BootstrapOptions, deps: BootstrapDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Why this node has no cluster yet, or hears from no leader; empty while it takes part. */
  get trouble(): string {
    return this.#trouble;
  }

  /** Must be called before the listener opens. */
  addHandlers(table: HandlerTable): void {
    table.onCall(introduceMethod, (request) => this.#introduced(request));
  }

  /** Answers introductions as a member of a cluster, without taking part in it yet. */
  respondAs(formed: FormedCluster): void {
    this.#owner ??= { formed: () => formed };
  }

  /** Asks which node runs at an address, without revealing this node's address. */
  async identify(address: string): Promise<Introduction | undefined> {
    const unplaced = { ...this.#introduction(), address: '' };
    return (await this.#ask(address, false, unplaced))?.introduction;
  }

  /**
   * Starts to announce this node's cluster to others. While the node hears from no leader, it
   * announces its address to the listed voters and asks to join again: it may have been removed
   * without notice.
   */
  serve(owner: FormedOwner): void {
    this.#owner = owner;
    void this.#stayKnown(owner);
  }

  /**
   * For an empty node. Resolves when `begin` has resolved. Rejects if `begin` rejects, or after
   * `close`.
   */
  async run(): Promise<Beginning> {
    this.#isAsking = true;
    for (let round = 0; ; round++) {
      const decision = await this.#round();
      this.throwIfClosed();
      const beginning = this.#beginningOf(decision);
      if (beginning !== undefined) return await this.#begin(beginning);
      await this.#pause(round);
      this.throwIfClosed();
    }
  }

  close(): void {
    this.#closing.abort();
    this.#wake();
  }

  async #begin(beginning: Beginning): Promise<Beginning> {
    const { clusterId, initial } = beginning;
    await this.#deps.begin(beginning);
    this.#isAsking = false;
    this.#trouble = '';
    if (initial !== null)
      this.respondAs({ clusterId, initial, current: initial, leader: undefined });
    this.#deps.logger.info(
      { clusterId, voters: initial?.voters.map(({ id }) => id) ?? null },
      initial === null ? 'this node has joined a cluster' : 'this node is a voter of a new cluster',
    );
    return beginning;
  }

  #beginningOf(decision: RoundOutcome): Beginning | undefined {
    switch (decision.kind) {
      case 'form': {
        const clusterId = decision.clusterId ?? randomId(this.#deps.random);
        return { clusterId, initial: decision.initial };
      }
      case 'begin':
        return { clusterId: decision.clusterId, initial: decision.initial };
      case 'let-in':
        return { clusterId: decision.clusterId, initial: null };
      default:
        return undefined;
    }
  }

  /** Asks all voters at once. If the decision is to join, also asks the leader to add this node. */
  async #round(): Promise<RoundOutcome> {
    this.#freeBytes = (await this.#deps.freeBytes?.()) ?? 0;
    const responses = await this.#askAll();
    const decision = decide(this.#introduction(), responses);
    // The leader may replace the old data directory. It must hear of this one, even if it is not listed.
    if (
      decision.kind === 'refuse' &&
      decision.leader?.address &&
      !responses.has(decision.leader.id)
    )
      await this.#ask(decision.leader.address, false);
    const after = decision.kind === 'join' ? await this.#join(decision.cluster) : decision;
    this.#logTrouble(after);
    return after;
  }

  async #askAll(): Promise<Map<NodeId, Introduction>> {
    const { self, voters } = this.#options;
    const others = [...voters].filter(([id]) => id !== self.id);
    const found = await Promise.all(
      others.map(async ([id, address]) => {
        const response = await this.#ask(address, false);
        return response === undefined ? [] : [[id, response.introduction] as const];
      }),
    );
    const responses = new Map(found.flat());
    // A voter in this list does not wake the node again. Otherwise two nodes that look for a leader
    // would wake each other without end.
    this.#seen = [...responses].flatMap(([id, { self: one }]) => (one.id === id ? [one] : []));
    return responses;
  }

  async #stayKnown(owner: FormedOwner): Promise<void> {
    for (let rounds = 0; ; rounds++) {
      await this.#pause(Number.POSITIVE_INFINITY);
      if (this.#closing.signal.aborted) return;
      const { leader } = owner.formed();
      if (leader !== undefined) {
        rounds = 0;
        this.#trouble = '';
        continue;
      }
      const outcome = await this.#findLeader(owner.formed().clusterId);
      // An election takes a moment. So does a leader that has just learnt where this node is.
      if (rounds >= SILENT_ROUNDS) this.#logTrouble(outcome);
    }
  }

  async #findLeader(clusterId: string): Promise<RoundOutcome> {
    const responses = [...(await this.#askAll()).values()];
    const cluster = responses
      .map(({ formed }) => formed)
      .find((each) => each?.clusterId === clusterId && each.leader !== undefined);
    const old = responses.map(({ self }) => self.id).filter((id) => this.#deps.isTooOld?.(id));
    if (cluster ? old.includes(cluster.leader!.id) : old.length > 0)
      return { kind: 'refuse', reason: tooOldText(old) };
    if (cluster === undefined) {
      const present = [this.#options, ...responses].map(({ self }) => self.id);
      const missing = [...this.#options.voters.keys()].filter((id) => !present.includes(id));
      const advice =
        missing.length > 0
          ? `start or reconnect ${nodesText(missing)}`
          : 'all listed ones respond, so read their logs';
      const reason = `no node leads the metadata: that takes a majority of the voters, and there is no quorum; ${advice}`;
      return { kind: 'refuse', reason };
    }
    const outcome = await this.#join(cluster);
    if (outcome.kind !== 'let-in') return outcome;
    const reason = `node ${cluster.leader!.id} leads the metadata, but this node hears nothing of it: others are told to find this node at ${this.#options.address} (peer.advertised.listener)`;
    return { kind: 'refuse', reason };
  }

  async #join(cluster: FormedCluster): Promise<RoundOutcome> {
    const { leader, clusterId } = cluster;
    const address = leader?.address || this.#options.voters.get(leader?.id ?? (-1 as NodeId));
    if (leader === undefined || address === undefined) {
      return { kind: 'wait', reason: `cluster ${clusterId} has no leader to join it by` };
    }
    const response = await this.#ask(address, true);
    const formed = response?.introduction.formed;
    if (response === undefined || formed === undefined) {
      return {
        kind: 'wait',
        reason: `the leader, node ${leader.id} at ${address}, is not reached`,
      };
    }
    const isIn = isMember(formed.current, this.#options.self);
    if (formed.clusterId === clusterId && isIn && response.refusal === '') {
      return { kind: 'let-in', clusterId };
    }
    const why = response.refusal || 'it did not say why';
    return { kind: 'refuse', reason: `cluster ${clusterId} does not let this node in: ${why}` };
  }

  async #ask(
    address: string,
    wantsToJoin: boolean,
    introduction: Introduction = this.#introduction(),
  ): Promise<IntroduceResponse | undefined> {
    const channel = this.#channelTo(address);
    if (channel === undefined) return undefined;
    try {
      const request: IntroduceRequest = { introduction, wantsToJoin };
      const response = await call(channel, introduceMethod, request, {
        timeoutMs: wantsToJoin ? JOIN_TIMEOUT_MS : ASK_TIMEOUT_MS,
        signal: this.#closing.signal,
      });
      this.#unanswered.delete(address);
      return response;
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      this.#noticeSilence(address, error.message);
      return undefined;
    } finally {
      void channel.close();
    }
  }

  /** Opens a new channel for each call, as an old one may still wait before it connects again. */
  #channelTo(address: string): Channel | undefined {
    const { tls } = this.#options;
    const options = { maxMessageBytes: MAX_RESPONSE_BYTES, ...(tls === undefined ? {} : { tls }) };
    try {
      return this.#deps.transport.connect(address, options);
    } catch (error) {
      // Another node has announced this address, so it may be invalid.
      this.#deps.logger.debug({ address, err: error }, 'an address is not valid');
      return undefined;
    }
  }

  async #introduced(request: IntroduceRequest): Promise<IntroduceResponse> {
    const from = request.introduction.self;
    this.#noticeTwin(from, request.introduction.address);
    if (this.#owner === undefined && !this.#isAsking) {
      throw new ApiError(Errors.NOT_CONTROLLER, 'the node is starting');
    }
    // This voter was not reached in the last round, and may be reached now.
    const isVoter = this.#options.voters.has(from.id);
    if (isVoter && !this.#seen.some((seen) => sameMember(seen, from))) this.#wake();
    this.#learnAddress(request);
    this.#noticeApplicant(request);
    const refusal = request.wantsToJoin ? await this.#letIn(request.introduction) : '';
    return { introduction: this.#introduction(), refusal };
  }

  #noticeApplicant({ introduction, wantsToJoin }: IntroduceRequest): void {
    const { self, formed, address, freeBytes } = introduction;
    const { clusterId } = formed ?? introduction;
    const mayBeOurs = clusterId === '' || clusterId === this.#owner?.formed().clusterId;
    if ((formed === undefined || wantsToJoin) && address !== '' && mayBeOurs)
      this.#owner?.onApplicant?.(self, freeBytes, formed === undefined);
  }

  #learnAddress({ introduction, wantsToJoin }: IntroduceRequest): void {
    const { self, formed, address } = introduction;
    const isOurs = formed !== undefined && formed.clusterId === this.#owner?.formed().clusterId;
    if (address !== '' && (isOurs || wantsToJoin)) this.#deps.heardOf(self, address);
  }

  async #letIn({ self: member, clusterId, address }: Introduction): Promise<string> {
    const { self } = this.#options;
    const cluster = this.#owner?.formed();
    if (cluster === undefined) return `node ${self.id} has no cluster`;
    if (clusterId !== '' && clusterId !== cluster.clusterId) {
      return `it is to be of cluster ${clusterId}, this one is ${cluster.clusterId}`;
    }
    const onJoin = this.#owner?.onJoin;
    if (cluster.leader?.id !== self.id || onJoin === undefined) {
      return `node ${self.id} does not lead the cluster`;
    }
    try {
      await onJoin.call(this.#owner, member, address);
      return '';
    } catch (error) {
      if (!isOutcome(error)) throw error;
      return error.message;
    }
  }

  /**
   * Logs each reason once. To `decide`, a node with the wrong certificates looks like one that is
   * down.
   */
  #noticeSilence(address: string, reason: string): void {
    if (this.#closing.signal.aborted || this.#unanswered.get(address) === reason) return;
    if (this.#unanswered.size >= UNANSWERED_MAX) this.#unanswered.clear();
    this.#unanswered.set(address, reason);
    this.#deps.logger.info({ address, reason }, 'a node does not answer');
  }

  #noticeTwin(from: Member, address: string): void {
    const { self } = this.#options;
    if (from.id !== self.id || from.directoryId === self.directoryId) return;
    if (this.#loggedTwin === from.directoryId) return;
    this.#loggedTwin = from.directoryId;
    const reason = `id ${self.id} is used twice: by this node with data directory ${self.directoryId} and by one with ${from.directoryId} at ${address}`;
    this.#deps.logger.warn({ reason }, 'another node has the id of this one');
  }

  #introduction(): Introduction {
    const { self, clusterId, voters, address, processId } = this.#options;
    return {
      self,
      clusterId,
      address,
      processId,
      freeBytes: this.#isAsking ? this.#freeBytes : 0,
      seen: this.#seen,
      voters: [...voters].map(([id, at]) => ({ id, address: at })),
      formed: this.#owner?.formed(),
    };
  }

  #logTrouble(decision: RoundOutcome): void {
    if (decision.kind !== 'wait' && decision.kind !== 'refuse') return;
    const { kind, reason } = decision;
    if (reason === this.#trouble) return;
    this.#trouble = reason;
    const { logger } = this.#deps;
    if (kind === 'wait') logger.info({ reason }, 'this node waits for its cluster');
    else logger.warn({ reason }, 'this node does not take part in a cluster');
  }

  #pause(round: number): Promise<void> {
    const { timers, random } = this.#deps;
    const waitMs = backoffMs(BETWEEN_ROUNDS, round, random);
    return new Promise((resolve) => {
      const timer = timers.after(waitMs, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  throwIfClosed(): void {
    if (!this.#closing.signal.aborted) return;
    throw new ApiError(Errors.BROKER_STOPPING, 'the node stopped before it was of a cluster');
  }
}
