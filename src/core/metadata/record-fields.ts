import { type ByteReader, CorruptError } from '../../base/codec/reader.ts';
import type { ByteWriter } from '../../base/codec/writer.ts';
import { assert } from '../../base/model/assert.ts';
import { type NodeId, nodeId, type TopicId, topicId } from '../../base/model/ids.ts';

const TOPIC_ID_BYTES = 22;
/** Means "no leader" or "no value". */
export const NONE = -1;

/** Most records are of the same topic as the one before. */
let lastId: TopicId | undefined;

export function readTopicId(reader: ByteReader): TopicId {
  const { bytes } = reader;
  const start = reader.skip(TOPIC_ID_BYTES);
  let same = 0;
  while (same < TOPIC_ID_BYTES && bytes[start + same] === lastId?.charCodeAt(same)) same++;
  if (same === TOPIC_ID_BYTES) return lastId!;
  const text = String.fromCharCode(...bytes.subarray(start, start + TOPIC_ID_BYTES));
  if (!/^[A-Za-z0-9_-]{22}$/.test(text)) throw new CorruptError('a topic id is not base64url');
  lastId = topicId(text);
  return lastId;
}

/** Reads a number that must not be negative. */
export function readCount(reader: ByteReader): number {
  const value = reader.int32();
  if (value < 0) throw new CorruptError(`a number of a metadata record is ${value}`);
  return value;
}

export function readLong(reader: ByteReader): number {
  const value = reader.int64();
  if (value < 0) throw new CorruptError(`a number of a metadata record is ${value}`);
  return value;
}

export const readList = <T>(reader: ByteReader, leastBytes: number, read: () => T): T[] =>
  Array.from({ length: reader.count(reader.int32(), leastBytes) }, read);

export function writeNodes(out: ByteWriter, nodes: readonly NodeId[]): void {
  out.int32(nodes.length);
  for (const node of nodes) out.int32(node);
}

export const NO_NODES: readonly NodeId[] = [];

/**
 * Lists that were read lately, by a hash. A cluster has few different ones, so its partitions share
 * them.
 */
const knownLists = new Array<readonly NodeId[]>(1024).fill(NO_NODES);

export function readNodes(reader: ByteReader): readonly NodeId[] {
  const count = reader.count(reader.int32(), 4);
  const nodes = new Array<NodeId>(count);
  let slot = count;
  for (let i = 0; i < count; i++) {
    nodes[i] = nodeId(readCount(reader));
    slot = (31 * slot + nodes[i]!) % knownLists.length;
  }
  const known = knownLists[slot]!;
  if (known.length === count && known.every((node, i) => node === nodes[i])) return known;
  if (new Set(nodes).size < count) throw new CorruptError('a list of nodes names one twice');
  knownLists[slot] = nodes;
  return nodes;
}

export function writeText(out: ByteWriter, text: string): void {
  // Half of a surrogate pair would be read back as another character.
  assert(text.isWellFormed(), 'texts of metadata are well-formed Unicode');
  const at = out.length;
  out.int32(0);
  out.setInt32(at, out.utf8(text));
}

export function readText(reader: ByteReader): string {
  return reader.utf8(reader.count(reader.int32(), 1));
}

export function readFlag(reader: ByteReader): boolean {
  const flag = reader.int8();
  if (flag !== 0 && flag !== 1) throw new CorruptError(`a metadata record has the flag ${flag}`);
  return flag === 1;
}
