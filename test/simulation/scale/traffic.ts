import type { MessageStream, ServerHandlers } from '../../../src/base/rpc/transport.ts';

/**
 * What nodes say to each other: the metadata log, calls of the controller and of others, and
 * replication.
 */
export const KINDS = ['raft', 'calls', 'replication'] as const;
export type Kind = (typeof KINDS)[number];

/** Encoded messages in both directions, without the frames of HTTP/2. */
export type Traffic = Record<Kind, { messages: number; bytes: number }>;

export const noTraffic = (): Traffic => ({
  raft: { messages: 0, bytes: 0 },
  calls: { messages: 0, bytes: 0 },
  replication: { messages: 0, bytes: 0 },
});

export interface ServiceWatcher {
  /** The node of the service begins to handle a call. */
  entered(): void;
  passed(kind: Kind, bytes: number): void;
  /** Resolves in a turn of its own, so that the caller's work is not taken for the server's. */
  nextTurn(): Promise<void>;
}

/** The same service, which tells `watcher` of each message. */
export function watched(service: ServerHandlers, watcher: ServiceWatcher): ServerHandlers {
  const unary = new Map(service.unary);
  for (const [path, handle] of service.unary) {
    const kind = kindOf(path);
    unary.set(path, async (request, context) => {
      watcher.entered();
      watcher.passed(kind, request.length);
      const response = await handle(request, context).finally(() => watcher.nextTurn());
      watcher.passed(kind, response.length);
      return response;
    });
  }
  const streams = new Map(service.streams);
  for (const [path, open] of service.streams) {
    const kind = kindOf(path);
    streams.set(path, (stream, context) => {
      watcher.entered();
      const events = open(
        counted(stream, (bytes) => watcher.passed(kind, bytes)),
        context,
      );
      return {
        onMessage: (message) => {
          watcher.passed(kind, message.length);
          events.onMessage(message);
        },
        onDrain: () => events.onDrain(),
        onEnd: () => events.onEnd(),
        onClose: (status) => events.onClose(status),
      };
    });
  }
  return { unary, streams };
}

const counted = (stream: MessageStream, count: (bytes: number) => void): MessageStream => ({
  ...stream,
  send: (message) => {
    count(message.length);
    return stream.send(message);
  },
  sendPieces: (pieces, sent) => {
    count(pieces.reduce((sum, { length }) => sum + length, 0));
    return stream.sendPieces(pieces, sent);
  },
});

function kindOf(path: string): Kind {
  if (path.includes('RaftService')) return 'raft';
  return path.includes('ReplicationService') ? 'replication' : 'calls';
}
