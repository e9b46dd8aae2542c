import { CorruptError } from '../../../base/codec/reader.ts';
import type { Timer, Timers } from '../../../base/env/ports.ts';
import { LOWEST_LEVEL, tooOldText } from '../../../base/model/features.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { rpcStatusOf } from '../../../base/rpc/error-message.ts';
import { malformedRequest } from '../../../base/rpc/method.ts';
import { recoveryKindOf } from '../../../base/rpc/recovered-cluster-id.ts';
import {
  type MessageStream,
  type OnRefused,
  RpcCode,
  type RpcStatus,
  type StreamEvents,
} from '../../../base/rpc/transport.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import { type Member, sameMember } from '../../raft/configuration.ts';
import type { RaftMessage } from '../../raft/messages.ts';
import { lostDisk } from '../bootstrap/lost-disk.ts';
import { memberKey } from './member-key.ts';
import {
  exchangeMethod,
  type Hello,
  type PeerFrame,
  PROTOCOL_VERSION,
  Refusal,
} from './peer-frames.ts';

/** After this many bytes the sender gets a response, so that its window does not run dry. */
const ANSWERED_BYTES = 512 * 1024;
/** How long a new stream may take to send its hello. */
const HELLO_TIMEOUT_MS = 5_000;
/** Most streams with an accepted hello. In a large cluster, every node has one to the leader. */
const STREAMS_MAX = 1_024;
/** Most refusals that are remembered, so that each is logged once. */
const REFUSALS_MAX = 100;

export interface IntakeOwner {
  readonly self: Member;
  /** `undefined` until the cluster is formed and Raft runs. */
  readonly clusterId: string | undefined;
  /** After this time without a message, another process may take the place of the sender's. */
  readonly silenceMs: number;
  /** True if the cluster knows the sender's process as the one that serves under its node id. */
  isInService(hello: Hello): boolean;
  /** True if the sender has less of the log than it has acknowledged to this node. */
  hasForgotten(hello: Hello): boolean;
  /** True if the sender's log has other entries than this node's at the same index and epoch. */
  hasOtherEntries(hello: Hello): boolean;
  /** A hello was accepted. */
  helloed(hello: Hello): void;
  received(from: Member, message: RaftMessage): void;
}

export interface IntakeDeps {
  readonly timers: Timers;
  readonly logger: Logger;
  /** Called for streams that end with an error before their hello was accepted. */
  readonly onRefused: OnRefused;
}

/** Receives messages of other nodes, and accepts none from a stream before its hello. */
export class PeerIntake {
  /** The nodes whose last hello came from a version that is too old. */
  readonly tooOld: Set<NodeId> = new Set();
  readonly #owner: IntakeOwner;
  readonly #timers: Timers;
  readonly #logger: Logger;
  readonly #onRefused: OnRefused;
  /** The streams with an accepted hello, by sender. */
  readonly #streams = new Map<string, IncomingStream>();
  readonly #refused = new Set<string>();
  /** The last process of each member that has contradicted what is committed here. */
  readonly #strangers = new Map<string, string>();

  constructor(owner: IntakeOwner, deps: IntakeDeps) {
    this.#owner = owner;
    this.#onRefused = deps.onRefused;
    this.#timers = deps.timers;
    this.#logger = deps.logger;
  }

  opened(stream: MessageStream, peer: string): StreamEvents {
    return new IncomingStream(stream, peer, this.#timers, {
      hello: (from, hello) => this.#hello(from, hello),
      raft: (from, message) => this.#owner.received(from, message),
      closed: (incoming, status) => this.#closed(incoming, status),
    });
  }

  hasStreamFrom(member: Member): boolean {
    return this.#streams.has(memberKey(member));
  }

  /**
   * Ends the stream of a member that has contradicted what is committed here, and keeps its process
   * out. False if it has no stream.
   */
  expel(member: Member): boolean {
    const stream = this.#streams.get(memberKey(member));
    const hello = stream?.hello;
    if (stream === undefined || hello == null) return false;
    if (this.#strangers.size >= STREAMS_MAX) this.#strangers.clear();
    this.#strangers.set(memberKey(member), hello.processId);
    this.#streams.delete(memberKey(member));
    this.#refuse(stream, hello, this.#otherHistory(hello));
    return true;
  }

  close(): void {
    for (const stream of this.#streams.values()) stream.fail(STOPPING);
  }

  /** Accepts the hello of a stream, or refuses it. */
  #hello(stream: IncomingStream, hello: Hello): void {
    if (!isFromTooOld(hello)) this.tooOld.delete(hello.from.id);
    else if (this.tooOld.size < STREAMS_MAX) this.tooOld.add(hello.from.id);
    const reason = this.#reasonAgainst(hello) ?? this.#reasonOfCopy(hello, stream.peer);
    if (reason !== undefined) {
      this.#refuse(stream, hello, reason);
      return;
    }
    const key = memberKey(hello.from);
    const before = this.#streams.get(key);
    this.#streams.set(key, stream);
    // The sender has given up its old stream, and this node may not have noticed.
    before?.fail(REPLACED);
    stream.accept(hello);
    this.#owner.helloed(hello);
  }

  #reasonAgainst(hello: Hello): Reason | undefined {
    const { self, clusterId } = this.#owner;
    const { from, to } = hello;
    const me = `node ${self.id} with data directory ${self.directoryId}`;
    if (hello.protocolVersion !== PROTOCOL_VERSION) {
      const detail = `${me} speaks version ${PROTOCOL_VERSION} of the peer protocol, not ${hello.protocolVersion}; upgrade the older of the two`;
      return [Refusal.UNSUPPORTED_VERSION, detail];
    }
    if (isFromTooOld(hello)) return [Refusal.UNSUPPORTED_VERSION, tooOldText([from.id])];
    if (clusterId === undefined) return [Refusal.NOT_READY, `${me} has no cluster yet`];
    if (recoveryKindOf(clusterId, hello.clusterId) === 'successor') {
      const detail = `cluster ${hello.clusterId} was recovered without node ${from.id}, and node ${self.id} now belongs to its successor; if the recovery was a mistake, stop node ${self.id}; otherwise stop node ${from.id} and run "varve quorum rejoin DIR --cluster-id=${clusterId}" there`;
      return [Refusal.SUPERSEDED, detail];
    }
    if (hello.clusterId !== clusterId) {
      const detail = `${me} is of cluster ${clusterId}, not ${hello.clusterId}: give each node the addresses of its own cluster`;
      return [Refusal.OTHER_CLUSTER, detail];
    }
    if (from.id === self.id) {
      const detail = `${me} has the same id as the node with data directory ${from.directoryId}: give one of them another id`;
      return [Refusal.ID_IN_USE, detail];
    }
    if (!sameMember(to, self)) {
      const detail = `this is ${me}, not node ${to.id} with data directory ${to.directoryId}; if that has moved, correct its own entry in controller.quorum.voters`;
      return [Refusal.NOT_ME, detail];
    }
    if (this.#streams.size >= STREAMS_MAX && !this.#streams.has(memberKey(from))) {
      return [Refusal.NOT_READY, `${me} has ${STREAMS_MAX} streams of peers`];
    }
    return undefined;
  }

  /**
   * Refuses a second process with the same data directory, as the two would speak for each other.
   * The process in service stays, or else the first one. Also refuses an older copy of a directory.
   */
  #reasonOfCopy(hello: Hello, address: string): Reason | undefined {
    const { from } = hello;
    const who = `node ${from.id} with data directory ${from.directoryId}`;
    const isStranger = this.#strangers.get(memberKey(from)) === hello.processId;
    if (isStranger || this.#owner.hasOtherEntries(hello)) return this.#otherHistory(hello);
    const before = this.#streams.get(memberKey(from));
    const isOther = before !== undefined && !before.isOf(hello);
    if (isOther && !this.#owner.isInService(hello)) {
      if (!before.isAlive(this.#owner.silenceMs)) {
        return [
          Refusal.NOT_READY,
          `${who} had another process until now, which is perhaps not gone`,
        ];
      }
      const detail = `${who} runs already and is connected from ${before.peer}, the process at ${address} has a copy of its folder: stop that one; another node needs an empty folder and a node id of its own`;
      return [Refusal.COPY_IN_USE, detail];
    }
    if (this.#owner.hasForgotten(hello)) {
      const detail = `${who} has lost what it had stored: its folder is an older copy; ${lostDisk(from.id)}; if a backup has served in its place, see src/manual/operating/copies.md`;
      return [Refusal.OLDER_COPY, detail];
    }
    return undefined;
  }

  #otherHistory({ from, address }: Hello): Reason {
    const detail = `the metadata of node ${from.id} at ${address} contradict those of node ${this.#owner.self.id}: one of them runs on a copy or a restored backup that has gone its own way; stop that one, or make a new cluster of it with "varve quorum recover --clone DIR"`;
    return [Refusal.OTHER_HISTORY, detail];
  }

  #refuse(stream: IncomingStream, hello: Hello, [refusal, detail]: Reason): void {
    stream.refuse(refusal, detail);
    // Every node that starts gets this refusal and tries again.
    if (refusal === Refusal.NOT_READY) return;
    const { from, clusterId } = hello;
    const what = JSON.stringify([refusal, from.id, from.directoryId, clusterId]);
    if (this.#refused.has(what)) return;
    if (this.#refused.size >= REFUSALS_MAX) this.#refused.clear();
    this.#refused.add(what);
    const fields = { peer: from.id, address: stream.peer, reason: detail };
    this.#logger.warn(fields, 'a peer was refused');
  }

  #closed(stream: IncomingStream, status: RpcStatus): void {
    const { from } = stream;
    if (from !== null && this.#streams.get(memberKey(from)) === stream) {
      this.#streams.delete(memberKey(from));
    }
    if (quietCodes.has(status.code)) return;
    if (from === null) {
      this.#onRefused('stream without a hello', stream.peer, status.message);
      return;
    }
    const fields = { peer: from.id, address: stream.peer, reason: status.message };
    this.#logger.warn(fields, 'the stream of a peer was ended with an error');
  }
}

type Reason = readonly [refusal: number, detail: string];

/**
 * Such a node gets no vote and casts none here, so only a majority of newer voters can raise the
 * level. 0.5.0 names no level, but unlike the versions before it has the setting `cluster.repair`.
 */
const isFromTooOld = ({ newestLevel, settings }: Hello): boolean =>
  newestLevel < LOWEST_LEVEL && !settings.some(({ key }) => key === 'cluster.repair');

/** The codes of streams that end because a node has stopped or the network has failed. */
const quietCodes: ReadonlySet<RpcCode> = new Set([
  RpcCode.OK,
  RpcCode.CANCELLED,
  RpcCode.UNAVAILABLE,
]);

const REPLACED: RpcStatus = { code: RpcCode.CANCELLED, message: 'a newer stream took its place' };
const STOPPING: RpcStatus = { code: RpcCode.UNAVAILABLE, message: 'the node is shutting down' };

interface IncomingEvents {
  hello(stream: IncomingStream, hello: Hello): void;
  raft(from: Member, message: RaftMessage): void;
  closed(stream: IncomingStream, status: RpcStatus): void;
}

/** One stream from another node. */
class IncomingStream implements StreamEvents {
  /** The address of the sender, as the transport gives it. */
  readonly peer: string;
  readonly #stream: MessageStream;
  readonly #events: IncomingEvents;
  readonly #timers: Timers;
  readonly #helloTimer: Timer;
  #hello: Hello | null = null;
  #receivedBytes = 0;
  #answeredBytes = 0;
  #isOver = false;
  /**
   * Not null while another process claims to be this sender, and this one has not sent anything
   * since.
   */
  #silence: Timer | null = null;
  /** A message has arrived since `isAlive` was last called. */
  #hasSpoken = false;

  constructor(stream: MessageStream, peer: string, timers: Timers, events: IncomingEvents) {
    this.#stream = stream;
    this.peer = peer;
    this.#events = events;
    this.#timers = timers;
    this.#helloTimer = timers.after(HELLO_TIMEOUT_MS, () => this.#malformed('no hello has come'));
  }

  /** The sender; `null` until its hello is accepted. */
  get from(): Member | null {
    return this.#hello?.from ?? null;
  }

  /** `null` until it is accepted. */
  get hello(): Hello | null {
    return this.#hello;
  }

  accept(hello: Hello): void {
    this.#hello = hello;
    this.#respond();
  }

  /** True if this hello is from the same process. */
  isOf({ processId }: Hello): boolean {
    return this.#hello?.processId === processId;
  }

  /**
   * True if a message has arrived since the last call. If none arrives within `silenceMs`, the
   * process counts as dead, and the stream ends.
   */
  isAlive(silenceMs: number): boolean {
    const hasSpoken = this.#hasSpoken;
    this.#hasSpoken = false;
    this.#silence ??= this.#timers.after(silenceMs, () => this.fail(REPLACED));
    return hasSpoken;
  }

  refuse(refusal: number, detail: string): void {
    this.#isOver = true;
    const { response } = exchangeMethod;
    this.#stream.send(response.encode({ refusal, detail, receivedBytes: 0 }));
    this.#stream.end();
  }

  fail(status: RpcStatus): void {
    this.#isOver = true;
    this.#stream.fail(status);
  }

  onMessage(encoded: Uint8Array): void {
    if (this.#isOver) return;
    this.#hasSpoken = true;
    this.#silence?.cancel();
    this.#silence = null;
    this.#receivedBytes += encoded.length;
    let frame: PeerFrame;
    try {
      frame = exchangeMethod.request.decode(encoded);
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      this.fail(rpcStatusOf(malformedRequest(error)));
      return;
    }
    this.#frame(frame);
    if (this.#receivedBytes - this.#answeredBytes >= ANSWERED_BYTES) this.#respond();
  }

  onDrain(): void {}

  onEnd(): void {
    if (!this.#isOver) this.#stream.end();
    this.#isOver = true;
  }

  onClose(status: RpcStatus): void {
    this.#isOver = true;
    this.#helloTimer.cancel();
    this.#silence?.cancel();
    this.#events.closed(this, status);
  }

  #frame(frame: PeerFrame): void {
    if (frame.kind === 'hello') {
      if (this.from !== null) {
        this.#malformed('a hello has come twice');
        return;
      }
      this.#helloTimer.cancel();
      this.#events.hello(this, frame.hello);
    } else if (this.from === null) {
      this.#malformed('the first frame is not a hello');
    } else if (frame.kind === 'ping') {
      this.#respond();
    } else if (frame.kind === 'raft') {
      this.#events.raft(this.from, frame.message);
    }
  }

  #respond(): void {
    if (this.#isOver) return;
    this.#answeredBytes = this.#receivedBytes;
    const response = { refusal: Refusal.NONE, detail: '', receivedBytes: this.#receivedBytes };
    this.#stream.send(exchangeMethod.response.encode(response));
  }

  #malformed(what: string): void {
    if (!this.#isOver) this.fail(rpcStatusOf(malformedRequest(new CorruptError(what))));
  }
}
