import { Client, credentials } from '@grpc/grpc-js';

export const PATH = '/limit.Replica/Pipe';

/** The first byte of a message to a node. */
export const Kind = { produce: 1, push: 2, read: 3 } as const;
export const ACK: Buffer = Buffer.of(0);
/** In place of the number of a reader. */
export const NO_READER = 255;

/** Of a part: the number of its reader, and the length of its records. */
const HEAD_BYTES = 5;

export type Send = (message: Buffer) => void;

export const same = (bytes: Buffer): Buffer => bytes;

/** Opens a stream on a connection of its own. Its failure ends the process. */
export function connectTo(port: number, onMessage: (message: Buffer) => void): Send {
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_retries': 0,
    'grpc-node.flow_control_window': 4 * 1024 * 1024,
  });
  const call = client.makeBidiStreamRequest(PATH, same, same).on('data', onMessage);
  return (message) => call.write(message);
}

/** The records of one partition in a request. */
export function partOf(reader: number, values: readonly string[]): Buffer {
  const part = Buffer.from(' '.repeat(HEAD_BYTES) + values.join('\n'));
  part[0] = reader;
  part.writeUInt32BE(part.length - HEAD_BYTES, 1);
  return part;
}

export const valuesIn = (part: Buffer): string[] => part.toString('utf8', HEAD_BYTES).split('\n');

export function partsIn(message: Buffer, from: number): Buffer[] {
  const parts: Buffer[] = [];
  for (let at = from; at < message.length; at += parts.at(-1)!.length)
    parts.push(message.subarray(at, at + HEAD_BYTES + message.readUInt32BE(at + 1)));
  return parts;
}
