import { CorruptError } from '../../../base/codec/reader.ts';
import { NO_BYTES } from '../../../base/rpc/protobuf/protobuf.ts';
import { NO_CONFIGURATION } from '../../raft/configuration.ts';
import type { Entry } from '../../raft/entry.ts';
import type { RaftMessage } from '../../raft/messages.ts';
import { type Entry as EntryFields, EntryKind, type Frame } from '../generated/raft.codec.ts';

/**
 * A Raft message travels in the field of a frame that is named after its kind. The compiler checks
 * here that each such field has all that the message has.
 */
type RaftFields = {
  readonly [Kind in Exclude<RaftMessage['kind'], 'append'>]?:
    | Omit<Extract<RaftMessage, { kind: Kind }>, 'kind'>
    | undefined;
} & Pick<Frame, 'append'>;

export function toRaftFields(sent: RaftMessage): RaftFields {
  if (sent.kind !== 'append') return { [sent.kind]: sent };
  return { append: { ...sent, entries: sent.entries.map(toEntryFields) } };
}

/**
 * @param fields of a frame that holds one Raft message, or nothing
 * @throws CorruptError if an entry is of an unknown kind
 */
export function fromRaftFields(fields: RaftFields): RaftMessage | undefined {
  const { append } = fields;
  if (append !== undefined) {
    const { index } = append.prev;
    const entries = append.entries.map((entry, i) => fromEntryFields(entry, index + 1 + i));
    return { kind: 'append', ...append, entries };
  }
  const kind = (Object.keys(fields) as (keyof RaftFields)[]).find((name) => fields[name]);
  return kind === undefined ? undefined : ({ kind, ...fields[kind] } as RaftMessage);
}

/** An entry travels without its index, which is one more than that of the entry before it. */
function toEntryFields(entry: Entry): EntryFields {
  const { epoch, checksum } = entry;
  const common = { epoch, checksum, command: NO_BYTES, configuration: undefined };
  switch (entry.kind) {
    case 'empty':
      return { ...common, kind: EntryKind.unspecified };
    case 'command':
      return { ...common, kind: EntryKind.command, command: entry.bytes };
    case 'configuration':
      return { ...common, kind: EntryKind.configuration, configuration: entry.configuration };
  }
}

function fromEntryFields(fields: EntryFields, index: number): Entry {
  const { epoch, checksum, kind, command, configuration = NO_CONFIGURATION } = fields;
  const position = { index, epoch, checksum };
  if (kind === EntryKind.unspecified) return { kind: 'empty', ...position };
  if (kind === EntryKind.command) return { kind: 'command', ...position, bytes: command };
  if (kind === EntryKind.configuration)
    return { kind: 'configuration', ...position, configuration };
  throw new CorruptError(`entry ${index} is of kind ${kind}, which is not known`);
}
