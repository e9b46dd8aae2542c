import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Paged } from '../api.ts';
import { type Loaded, Show } from './data.tsx';
import { type Column, Table } from './table.tsx';

/** The place in a list that the node gives page by page. */
export interface Cursors {
  /** The cursors of the pages after the first, up to the one that is shown. */
  readonly cursors: readonly string[];
  readonly cursor: string | undefined;
  setCursors(cursors: readonly string[]): void;
}

export function useCursors(): Cursors {
  const [cursors, setCursors] = useState<readonly string[]>([]);
  return { cursors, cursor: cursors.at(-1), setCursors };
}

export function PagedTable<Row>({
  loaded,
  at: { cursors, setCursors },
  empty,
  note = '',
  ...table
}: {
  loaded: Loaded<Paged<Row>>;
  at: Cursors;
  columns: readonly Column<Row>[];
  id: (row: Row) => string;
  empty: string;
  note?: string;
}): VNode {
  const showPage = ({ rows, cursor }: Paged<Row>): VNode => {
    const hasPages = cursor !== null || cursors.length > 0;
    return (
      <>
        <Table {...table} rows={rows} empty={hasPages ? 'This page is empty.' : empty} />
        {hasPages && (
          <footer>
            <span>
              Page {cursors.length + 1}. {note}
            </span>
            <button
              type="button"
              disabled={cursors.length === 0}
              onClick={() => setCursors(cursors.slice(0, -1))}
            >
              Previous
            </button>
            <button
              type="button"
              disabled={cursor === null}
              onClick={() => setCursors([...cursors, cursor!])}
            >
              Next
            </button>
          </footer>
        )}
      </>
    );
  };
  return <Show loaded={loaded}>{showPage}</Show>;
}
