import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import type { Message, Payload } from '../api.ts';
import { Card, Dialog, Stats } from './components.tsx';
import { call, type Loaded, Show } from './data.tsx';
import { CopyButton, save } from './export.tsx';
import { count, size, time } from './format.ts';
import { bytesOf, hexDump, hexOf, jsonTokens, schemaLabel, textOf } from './payload.ts';
import { Table } from './table.tsx';

/** Longer JSON is shown without colours, which take an element for each token. */
const COLOURED_MAX = 10_000;

export function Excerpt({ payload, absent }: { payload: Payload | null; absent: string }): VNode {
  if (payload === null || payload.size === 0) return <i>{payload === null ? absent : 'empty'}</i>;
  const bytes = bytesOf(payload);
  return (
    <code>
      {textOf(payload) ?? (
        <>
          <i>{schemaLabel(bytes)}hex</i> {hexOf(bytes)}
        </>
      )}
      {bytes.length < payload.size && <i>…</i>}
    </code>
  );
}

export function MessageDialog({
  topic,
  excerpt,
  onClose,
}: {
  topic: string;
  excerpt: Message;
  onClose(): void;
}): VNode {
  const { partition, offset, timestampMs } = excerpt;
  return (
    <RecordDialog
      title="Message"
      file={`${topic}-${partition}-${offset}`}
      load={() => call('message', { topic, partition, offset })}
      onClose={onClose}
    >
      <Stats of={{ Partition: `${partition}`, Offset: count(offset), Time: time(timestampMs) }} />
    </RecordDialog>
  );
}

/** Shows a whole record below its children. `file` begins the names of what it saves. */
export function RecordDialog({
  title,
  file,
  load,
  onClose,
  children,
}: {
  title: string;
  file: string;
  load(): Promise<Message>;
  onClose(): void;
  children: ComponentChildren;
}): VNode {
  const [loaded, setLoaded] = useState<Loaded<Message>>({});
  useLayoutEffect(() => {
    load().then(
      (data) => setLoaded({ data }),
      (error: Error) => setLoaded({ error: error.message }),
    );
  }, []);
  return (
    <Dialog title={title} kind="drawer" onClose={onClose}>
      {children}
      <Show loaded={loaded}>
        {({ key, value, headers, headerCount }) => (
          <>
            {key && <Content title="Key" payload={key} file={`${file}.key`} />}
            {value ? (
              <Content title="Value" payload={value} file={`${file}.value`} />
            ) : (
              <p class="empty">This is a tombstone: it has no value.</p>
            )}
            {headerCount > 0 && (
              <Card
                title="Headers"
                note={headers.length < headerCount && `${headers.length} of ${count(headerCount)}`}
              >
                <Table
                  rows={[...headers.entries()]}
                  id={([at]) => at}
                  columns={[
                    { name: 'Name', kind: 'name', cell: ([, header]) => <code>{header.key}</code> },
                    {
                      name: 'Value',
                      kind: 'name',
                      cell: ([, header]) => <Excerpt payload={header.value} absent="null" />,
                    },
                  ]}
                />
              </Card>
            )}
          </>
        )}
      </Show>
    </Dialog>
  );
}

/** The ways to show a payload, the most fitting one first. */
function formatsOf(payload: Payload, bytes: Uint8Array): Map<string, () => VNode> {
  const text = textOf(payload);
  const tokens = text === undefined ? undefined : jsonTokens(text);
  const asText = ['Text', () => <pre>{text ?? new TextDecoder().decode(bytes)}</pre>] as const;
  const asBytes = ['Bytes', () => <pre class="dump">{hexDump(bytes)}</pre>] as const;
  if (tokens !== undefined)
    return new Map([['JSON', () => <Json tokens={tokens} />], asText, asBytes]);
  return new Map(text === undefined ? [asBytes, asText] : [asText, asBytes]);
}

function Content({
  title,
  payload,
  file,
}: {
  title: string;
  payload: Payload;
  file: string;
}): VNode {
  const bytes = useMemo(() => bytesOf(payload), [payload]);
  const formats = useMemo(() => formatsOf(payload, bytes), [payload]);
  const names = [...formats.keys()];
  const [format, setFormat] = useState(names[0]!);
  const content = useMemo(formats.get(format)!, [formats, format]);
  const isWhole = bytes.length === payload.size;
  const tools = (
    <>
      {schemaLabel(bytes)}
      {isWhole ? '' : `First ${size(bytes.length)} of `}
      {size(payload.size)}
      <div class="segments">
        {names.map((name) => (
          <button
            key={name}
            type="button"
            aria-pressed={name === format}
            onClick={() => setFormat(name)}
          >
            {name}
          </button>
        ))}
      </div>
      {isWhole && <CopyButton text={textOf(payload) ?? hexOf(bytes)} />}
      {isWhole && (
        <button type="button" class="quiet" onClick={() => save([bytes], file)}>
          Save
        </button>
      )}
    </>
  );
  return (
    <Card title={title} note={tools}>
      {content}
    </Card>
  );
}

function Json({ tokens }: { tokens: readonly string[] }): VNode {
  if (tokens.length > COLOURED_MAX) return <pre>{tokens.join('')}</pre>;
  const kindOf = (token: string, at: number): string => {
    if (tokens[at + 1] === ': ') return '';
    if (token.startsWith('"')) return 'string';
    return /\w/.test(token) ? 'literal' : '';
  };
  return (
    <pre>
      {tokens.map((token, at) => (
        <span key={at} class={kindOf(token, at)}>
          {token}
        </span>
      ))}
    </pre>
  );
}
