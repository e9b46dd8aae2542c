import type { Random, Timers } from '../../../base/env/ports.ts';
import { assert } from '../../../base/model/assert.ts';
import { NEWEST_LEVEL } from '../../../base/model/features.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import type { HandlerTable } from '../../../base/rpc/method.ts';
import type { OnRefused, TlsOptions, Transport } from '../../../base/rpc/transport.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import { isMember, type Member, sameMember } from '../../raft/configuration.ts';
import type { RaftMessage } from '../../raft/messages.ts';
import type { RaftStatus } from '../../raft/raft-node.ts';
import type { PeerNetwork } from '../quorum-driver.ts';
import { type EntrySource, hasOtherEntries, newestChecksums } from '../storage/entry-checksums.ts';
import { memberKey } from './member-key.ts';
import { PacedSender } from './paced-sender.ts';
import {
  exchangeMethod,
  type Hello,
  PEER_MESSAGE_BYTES_MAX,
  PROTOCOL_VERSION,
} from './peer-frames.ts';
import { PeerIntake } from './peer-intake.ts';
import { PeerLink } from './peer-link.ts';

/** Heartbeat intervals between two checks for the response to a ping. */
const HEARTBEATS_PER_CHECK = 3;
/**
 * After this many checks without a message, a member's process counts as gone if another process
 * claims to be that member.
 */
const SILENT_CHECKS = 4;
/** Most announced addresses that are remembered. */
const ADDRESSES_MAX = 1_024;

interface Announcement {
  readonly address: string;
  /** The process that was registered under the node's id at that time. */
  readonly registered: string | undefined;
}

export interface PeersOptions {
  readonly self: Member;
  /** Where this node listens for its peers, as it tells them; empty if nowhere. */
  readonly address: string;
  readonly heartbeatIntervalMs: number;
  /** A random id of this process. Another process with the same data directory has another id. */
  readonly processId: string;
  /** The settings that should be the same on all nodes, by key. */
  readonly settings: ReadonlyMap<string, string>;
  /** The keys among them that are only told, as the cluster settles a difference by itself. */
  readonly settledKeys?: ReadonlySet<string>;
  readonly tls?: TlsOptions;
}

export interface PeersDeps {
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly transport: Transport;
  /** Called for streams that fail before their hello was accepted (`PeerIntake`). */
  readonly onRefused: OnRefused;
  /**
   * Where a member may listen, the most likely address first. They are tried in turn, after the
   * address that the member itself has announced since this process started.
   */
  addressesOf(id: NodeId): readonly string[];
  /** Nothing listens at this address of a node any more, so its process has ended. */
  gone(id: NodeId, address: string): void;
  /** See `LinkDeps`. */
  superseded(detail: string): void;
  /** A member that runs on an older copy of its data directory is refused. It tries again. */
  onOlderCopy?(member: Member): void;
  /** The process that serves under a node id, as far as the cluster knows. */
  processInService(id: NodeId): string | undefined;
}

/** Receives the messages and the state of peers: `QuorumDriver`. */
export interface PeerReceiver extends EntrySource {
  readonly status: Pick<RaftStatus, 'epoch' | 'last' | 'followers' | 'configuration'>;
  received(from: Member, to: Member, message: RaftMessage): void;
  unreachable(peer: Member): void;
  reachable(peer: Member): void;
  /** The process of the peer has ended. */
  gone(peer: Member): void;
}

/**
 * Carries the messages of Raft. Each node keeps one stream open to each member that it writes to,
 * on a connection of its own, so that nothing else delays a heartbeat. A dead peer costs only an
 * attempt to connect now and then.
 */
export class PeerLinks implements PeerNetwork {
  readonly #options: PeersOptions;
  readonly #deps: PeersDeps;
  readonly #intake: PeerIntake;
  readonly #sender: PacedSender;
  readonly #links = new Map<string, PeerLink>();
  /** The addresses that members have announced, the newest last. */
  readonly #heard = new Map<NodeId, Announcement>();
  /** The last logged differences between the settings of a node and those of this one. */
  readonly #differing = new Map<NodeId, string>();
  /** The settings that each node has last told. */
  readonly peerSettings: Map<NodeId, ReadonlyMap<string, string>> = new Map();
  #clusterId: string | undefined;
  #receiver: PeerReceiver | undefined;
  #greeting: { readonly waiting: Set<string>; onAccepted(): void } | undefined;
  #isClosed = false;

  constructor(options: PeersOptions, deps: PeersDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#sender = new PacedSender(deps.timers);
    const clusterId = () => this.#clusterId;
    this.#intake = new PeerIntake(
      {
        self: options.self,
        get clusterId() {
          return clusterId();
        },
        silenceMs: SILENT_CHECKS * HEARTBEATS_PER_CHECK * options.heartbeatIntervalMs,
        isInService: ({ from, processId }) => processId === deps.processInService(from.id),
        hasForgotten: (hello) => {
          const hasForgotten = this.#hasForgotten(hello);
          if (hasForgotten) deps.onOlderCopy?.(hello.from);
          return hasForgotten;
        },
        hasOtherEntries: ({ entries }) =>
          this.#receiver !== undefined && hasOtherEntries(this.#receiver, entries),
        helloed: (hello) => this.#helloed(hello),
        received: (from, message) => this.#receiver?.received(from, options.self, message),
      },
      deps,
    );
  }

  /** Must be called before the listener opens. */
  addHandlers(table: HandlerTable): void {
    table.streams.set(exchangeMethod.path, (stream, { peer }) => this.#intake.opened(stream, peer));
  }

  /** Must be called once, when the cluster is known and before the driver starts. */
  start(clusterId: string, receiver: PeerReceiver): void {
    assert(this.#receiver === undefined, 'a node is of one cluster');
    this.#clusterId = clusterId;
    this.#receiver = receiver;
  }

  send(to: Member, message: RaftMessage): void {
    if (this.#isClosed || this.#receiver === undefined) return;
    this.#sender.send(this.#linkOf(to, this.#receiver), message);
  }

  expel(member: Member): void {
    if (!this.#intake.expel(member)) return;
    // If the member was the leader, the broker must stop sending it requests.
    this.#receiver?.gone(member);
    const address = this.#heard.get(member.id)?.address;
    this.#heard.delete(member.id);
    if (address !== undefined) this.#links.get(memberKey(member))?.leave(address);
  }

  /** Connects to members at once, and calls `onAccepted` when all have accepted this node. */
  greet(members: readonly Member[], onAccepted: () => void): void {
    if (this.#isClosed || this.#receiver === undefined) return;
    this.#greeting = { waiting: new Set(members.map(memberKey)), onAccepted };
    for (const member of members) this.#linkOf(member, this.#receiver);
  }

  /** Where a node listens: the address at which it is connected, or else the first one to try. */
  addressOf(id: NodeId): string | undefined {
    const links = [...this.#links.values()].filter(({ peer }) => peer.id === id);
    // A node that moves does not greet all others, so a later registration knows better.
    const isOutdated = this.#heard.get(id)?.registered !== this.#deps.processInService(id);
    return (
      links.find(({ reachedAt }) => reachedAt !== undefined)?.reachedAt ??
      (isOutdated ? this.#deps.addressesOf(id)[0] : undefined) ??
      this.#address(id, 0)
    );
  }

  /** The address that a node has last told this process. */
  announcedBy(id: NodeId): string | undefined {
    return this.#heard.get(id)?.address;
  }

  /**
   * A member has announced its address. Ignored if it keeps a stream to this node, as its hello has
   * already named the address.
   */
  learnAddress(member: Member, address: string): void {
    if (!this.#intake.hasStreamFrom(member)) this.#rememberAddress(member, address);
  }

  /** Closes the links to all other nodes, as they are no longer members. */
  keepOnly(members: readonly Member[]): void {
    const kept = new Set(members.map(memberKey));
    for (const [key, link] of this.#links) {
      if (kept.has(key)) continue;
      this.#links.delete(key);
      void link.close();
    }
  }

  /** Connects at once to peers that are not reached, as a new leader has to know who is there. */
  retry(): void {
    for (const link of this.#links.values()) link.retry();
  }

  /** See `PeerIntake.tooOld`. */
  get tooOld(): ReadonlySet<NodeId> {
    return this.#intake.tooOld;
  }

  /**
   * The members to which this node has no stream, each with the reason of the last failure. An answer
   * to a node that was removed or replaced also leaves a link, which does not count.
   */
  get unreached(): Map<NodeId, string> {
    const unreached = new Map<NodeId, string>();
    for (const { peer, reachedAt, failure } of this.#links.values())
      if (reachedAt === undefined && isMember(this.#receiver!.status.configuration, peer))
        unreached.set(peer.id, failure);
    return unreached;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#intake.close();
    await Promise.all([...this.#links.values()].map((link) => link.close()));
    this.#links.clear();
  }

  #rememberAddress(member: Member, address: string): void {
    const before = this.#heard.get(member.id)?.address;
    // A copy of the node may have connected first, and would keep getting the original's messages.
    if (before !== undefined && before !== address)
      this.#links.get(memberKey(member))?.leave(before);
    this.#heard.delete(member.id);
    this.#heard.set(member.id, { address, registered: this.#deps.processInService(member.id) });
    for (const id of this.#heard.keys()) {
      if (this.#heard.size <= ADDRESSES_MAX) break;
      this.#heard.delete(id);
    }
    this.#links.get(memberKey(member))?.heardOf();
  }

  #linkOf(peer: Member, receiver: PeerReceiver): PeerLink {
    const key = memberKey(peer);
    let link = this.#links.get(key);
    if (link === undefined) {
      link = this.#linkTo(peer, receiver);
      this.#links.set(key, link);
    }
    return link;
  }

  #linkTo(peer: Member, receiver: PeerReceiver): PeerLink {
    const { self, address, tls, heartbeatIntervalMs, processId, settings } = this.#options;
    const { timers, random, logger, transport } = this.#deps;
    const connectOptions = {
      maxMessageBytes: PEER_MESSAGE_BYTES_MAX,
      ...(tls === undefined ? {} : { tls }),
    };
    const hello = (): Hello => {
      const { epoch, last } = receiver.status;
      return {
        protocolVersion: PROTOCOL_VERSION,
        clusterId: this.#clusterId!,
        from: self,
        to: peer,
        address,
        processId,
        log: { epoch, lastIndex: last.index },
        entries: newestChecksums(receiver),
        settings: [...settings].map(([key, value]) => ({ key, value })),
        newestLevel: NEWEST_LEVEL,
      };
    };
    return new PeerLink(peer, {
      timers,
      random,
      logger,
      checkIntervalMs: HEARTBEATS_PER_CHECK * heartbeatIntervalMs,
      address: (attempt) => this.#address(peer.id, attempt),
      connect: (to) => transport.connect(to, connectOptions),
      hello,
      superseded: (detail) => this.#deps.superseded(detail),
      // Possibly only the node with the longer log can detect the contradiction.
      contradicted: () => this.expel(peer),
      reachable: () => {
        receiver.reachable(peer);
        const greeting = this.#greeting;
        if (greeting?.waiting.delete(memberKey(peer)) && greeting.waiting.size === 0)
          greeting.onAccepted();
      },
      unreachable: () => receiver.unreachable(peer),
      gone: (at) => {
        receiver.gone(peer);
        this.#deps.gone(peer.id, at);
      },
    });
  }

  #compareSettings({ from, settings }: Hello): void {
    this.peerSettings.set(from.id, new Map(settings.map(({ key, value }) => [key, value])));
    const differing = settings.flatMap(({ key, value }) => {
      if (this.#options.settledKeys?.has(key)) return [];
      const own = this.#options.settings.get(key);
      return own === undefined || own === value ? [] : [`${key} is ${own} here and ${value} there`];
    });
    const reason = differing.join('; ');
    if (reason === (this.#differing.get(from.id) ?? '')) return;
    this.#differing.set(from.id, reason);
    const fields = { peer: from.id, reason };
    if (reason !== '') this.#deps.logger.warn(fields, 'a node has other settings than this one');
  }

  #address(id: NodeId, attempt: number): string | undefined {
    const told = this.#heard.get(id)?.address;
    const known = this.#deps.addressesOf(id);
    const places = [...new Set(told === undefined ? known : [told, ...known])];
    return places[attempt % places.length];
  }

  /**
   * True if the sender has less of the log than this leader knows it to have. A follower never
   * loses that in this epoch or an older one.
   */
  #hasForgotten({ from, log }: Hello): boolean {
    if (log === undefined || this.#receiver === undefined) return false;
    const { epoch, followers } = this.#receiver.status;
    const known = followers.find(({ member }) => sameMember(member, from));
    return known !== undefined && log.epoch <= epoch && log.lastIndex < known.matchIndex;
  }

  #helloed(hello: Hello): void {
    const { from, address } = hello;
    this.#compareSettings(hello);
    if (address === '') this.#links.get(memberKey(from))?.heardOf();
    else this.#rememberAddress(from, address);
  }
}
