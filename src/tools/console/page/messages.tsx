import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Message, MessagePage, MessageQuery, Offsets, TopicView } from '../api.ts';
import { valuesOf, Warnings } from './components.tsx';
import { call, type Loaded, onChange, repeat, Show } from './data.tsx';
import { ExportButton } from './export.tsx';
import { count, size, time } from './format.ts';
import { Choice, Field, numberOf, PositionField, positionOf } from './forms.tsx';
import { Excerpt, MessageDialog } from './message.tsx';
import { href, type Params } from './route.ts';
import { type Column, Table } from './table.tsx';

const LIVE_ROWS = 500;
/** A search goes on by itself for this many pages, until it has found enough. */
const SEARCH_PAGES = 15;
const SEARCH_MATCHES = 50;
const LIVE_MS = 1_000;
const STARTS = {
  '': 'Newest first',
  oldest: 'Oldest first',
  offset: 'From an offset',
  time: 'From a time',
};

export function Messages({ topic, params }: { topic: TopicView; params: Params }): VNode {
  const [isLive, setLive] = useState(false);
  const [round, setRound] = useState(0);
  const [opened, setOpened] = useState<Message>();
  const again = (): void => setRound((before) => before + 1);
  useLayoutEffect(() => onChange(again), []);
  const { start, partition, key, text, field } = params;
  const query: MessageQuery = {
    topic: topic.name,
    partition: numberOf(partition),
    order: start ? 'oldest' : 'newest',
    from: positionOf(params),
    key,
    text,
    field,
  };
  const search = (values: Params): void => {
    const target = href('topic', { name: topic.name, ...values });
    if (target === location.hash) again();
    else location.assign(target);
  };
  const follows = isLive && !start;
  return (
    <section class="card messages" aria-label="Messages">
      <SearchForm topic={topic} params={params} onSearch={search}>
        <button
          type="button"
          class="live"
          aria-pressed={follows}
          disabled={Boolean(start)}
          onClick={() => setLive(!isLive)}
        >
          Live
        </button>
      </SearchForm>
      <Results
        key={JSON.stringify([query, round])}
        query={query}
        isLive={follows}
        onOpen={setOpened}
      />
      {opened && (
        <MessageDialog topic={topic.name} excerpt={opened} onClose={() => setOpened(undefined)} />
      )}
    </section>
  );
}

function SearchForm({
  topic,
  params,
  onSearch,
  children,
}: {
  topic: TopicView;
  params: Params;
  onSearch(values: Params): void;
  children: VNode;
}): VNode {
  const [{ start = '', partition = '' }, setValues] = useState(params);
  const form = useRef<HTMLFormElement>(null);
  // The fields follow the URL after Back, and stay in place so that they keep the focus.
  useLayoutEffect(() => {
    setValues(params);
    for (const field of form.current!.querySelectorAll('input'))
      field.value = params[field.name] ?? '';
  }, [params]);
  // A choice applies at once, unless it needs an offset or a time.
  useLayoutEffect(() => {
    const isNew = start !== (params['start'] ?? '') || partition !== (params['partition'] ?? '');
    if (isNew && form.current!.checkValidity()) form.current!.requestSubmit();
  }, [start, partition]);
  const partitions = topic.partitions.map(
    ({ partition }) => [`${partition}`, `${partition}`] as const,
  );
  return (
    <form
      ref={form}
      onInput={(event) => setValues(valuesOf(event.currentTarget))}
      onSubmit={(event) => {
        event.preventDefault();
        onSearch(valuesOf(event.currentTarget));
      }}
    >
      <Choice label="Show" name="start" value={start} options={Object.entries(STARTS)} />
      <PositionField kind={start} initial={params} />
      <Choice
        label="Partition"
        name="partition"
        value={partition}
        options={[['', 'All'], ...partitions]}
      />
      <Field label="Key equals" name="key" initial={params['key']} blank="Any key" />
      <Field label="Contains" name="text" type="search" initial={params['text']} blank="Any text" />
      <Field
        label="JSON field"
        name="field"
        initial={params['field']}
        blank="such as customer.id=7"
      />
      <button type="submit">Search</button>
      {children}
    </form>
  );
}

/** The pages read so far, as one. */
interface Listing extends MessagePage {
  /** Offsets that the live tail has passed over to keep up. */
  readonly skipped: number;
  /** False once the tail has dropped the rows that `cursor` would continue. */
  readonly canContinue: boolean;
}

const continued = (before: Listing | undefined, page: MessagePage): Listing =>
  before === undefined
    ? { ...page, skipped: 0, canContinue: true }
    : {
        ...before,
        ...page,
        ends: before.ends,
        covered: before.covered + page.covered,
        messages: [...before.messages, ...page.messages],
      };

function withArrivals(
  before: Listing,
  { messages, ends, covered, remaining, warnings }: MessagePage,
): Listing {
  const all = [...messages, ...before.messages];
  return {
    ...before,
    ends,
    warnings,
    messages: all.slice(0, LIVE_ROWS),
    covered: before.covered + covered,
    skipped: before.skipped + remaining,
    canContinue: before.canContinue && all.length <= LIVE_ROWS,
  };
}

function Results({
  query,
  isLive,
  onOpen,
}: {
  query: MessageQuery;
  isLive: boolean;
  onOpen(message: Message): void;
}): VNode {
  const [loaded, setLoaded] = useState<Loaded<Listing>>({});
  /** Set while pages are being read. */
  const [wanted, setWanted] = useState<{ cursor?: Offsets } | undefined>({});

  async function read(
    more: Partial<MessageQuery>,
    signal: AbortSignal,
  ): Promise<MessagePage | undefined> {
    try {
      const page = await call('messages', { ...query, ...more }, signal);
      setLoaded(({ data }) => ({
        data: more.since ? withArrivals(data!, page) : continued(more.cursor && data, page),
      }));
      return page;
    } catch (error) {
      if (!signal.aborted) setLoaded(({ data }) => ({ data, error: (error as Error).message }));
      return undefined;
    }
  }

  async function readOn(from: Offsets | undefined, signal: AbortSignal): Promise<void> {
    let [cursor, found] = [from, 0];
    for (let pages = 0; pages < SEARCH_PAGES && found < SEARCH_MATCHES; pages++) {
      const page = await read({ cursor }, signal);
      if (page === undefined || page.remaining === 0 || page.warnings.length > 0) break;
      cursor = page.cursor;
      found += page.messages.length;
    }
    if (!signal.aborted) setWanted(undefined);
  }

  useLayoutEffect(() => {
    const left = new AbortController();
    if (wanted) void readOn(wanted.cursor, left.signal);
    return () => left.abort();
  }, [wanted]);

  useLayoutEffect(() => {
    let since = loaded.data?.ends;
    if (!isLive || since === undefined) return undefined;
    return repeat(LIVE_MS, async (signal) => {
      const ends = (await read({ since }, signal))?.ends;
      if (ends === undefined) return;
      // A partition that was missing brings old messages, which do not belong on top. A read
      // without `since` replaces the list.
      since = since && Object.keys(ends).length > Object.keys(since).length ? undefined : ends;
    });
  }, [isLive, loaded.data === undefined]);

  const isSearch = (query.key ?? query.text ?? query.field) !== undefined;
  const further = isSearch ? 'Search further' : 'Load more';
  return (
    <Show loaded={loaded}>
      {({ messages, warnings, covered, remaining, skipped, cursor, canContinue }) => (
        <>
          <Warnings of={warnings} />
          <p class="progress" role="status">
            {isSearch ? `Searched ${count(covered)}` : `Showing ${count(messages.length)}`} of{' '}
            {warnings.length > 0 && 'at least '}
            {count(covered + remaining + skipped)} messages.
            {skipped > 0 && ` The live tail skipped ${count(skipped)} to keep up.`}
            {!canContinue && ` The live tail keeps only the newest ${LIVE_ROWS}.`}
            <ExportButton topic={query.topic} messages={messages} />
          </p>
          <Table
            rows={messages}
            columns={columnsOf(onOpen)}
            id={(row) => `${row.partition}/${row.offset}`}
            pageSize={messages.length}
            empty={remaining > 0 ? 'No match so far.' : 'No messages found.'}
          />
          {remaining > 0 && canContinue && !isLive && (
            <footer>
              <button type="button" onClick={() => setWanted(wanted ? undefined : { cursor })}>
                {wanted ? 'Stop' : further}
              </button>
            </footer>
          )}
        </>
      )}
    </Show>
  );
}

const columnsOf = (open: (message: Message) => void): Column<Message>[] => [
  { name: 'Time', kind: 'time', cell: (row) => time(row.timestampMs) },
  { name: 'Partition', kind: 'number partition', cell: (row) => row.partition },
  { name: 'Offset', kind: 'number offset', cell: (row) => count(row.offset) },
  { name: 'Key', kind: 'key', cell: (row) => <Excerpt payload={row.key} absent="no key" /> },
  {
    name: 'Value',
    kind: 'value',
    cell: (row) => (
      <button type="button" onClick={() => open(row)}>
        <Excerpt payload={row.value} absent="tombstone" />
      </button>
    ),
  },
  { name: 'Size', kind: 'number size wide', cell: (row) => size(row.value?.size ?? null) },
];
