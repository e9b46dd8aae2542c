import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { Card } from './components.tsx';
import { count } from './format.ts';

export interface Column<Row> {
  readonly name: string;
  /** Stands in place of the name. */
  readonly head?: VNode;
  /** Sorts the rows, and fills the cell if there is no `cell`. */
  readonly value?: (row: Row) => string | number | null;
  readonly cell?: (row: Row) => ComponentChildren;
  /** Classes of the cells. A phone leaves out those with `wide`. */
  readonly kind?: string;
}

export const numbers = <Row,>(
  name: string,
  value: (row: Row) => number | null,
  format: typeof count = count,
): Column<Row> => ({
  name,
  value,
  cell: (row) => format(value(row)),
  kind: 'number',
});

export const wide = <Row,>(column: Column<Row>): Column<Row> => ({
  ...column,
  kind: `${column.kind ?? ''} wide`,
});

interface TableProps<Row> {
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  readonly id: (row: Row) => string | number;
  readonly empty?: string;
  readonly pageSize?: number;
}

const collator = new Intl.Collator('en', { numeric: true });

function sorted<Row>(rows: readonly Row[], { value }: Column<Row>, sign: number): Row[] {
  return rows.toSorted((one, other) => {
    const [a, b] = [value!(one) ?? -1, value!(other) ?? -1];
    return (
      sign *
      (typeof a === 'number' && typeof b === 'number' ? a - b : collator.compare(`${a}`, `${b}`))
    );
  });
}

/** Sorts and pages in the browser, so that thousands of rows cost no more than one page of them. */
export function Table<Row>({ rows, columns, id, empty, pageSize = 50 }: TableProps<Row>): VNode {
  const [sort, setSort] = useState({ at: -1, sign: 1 });
  const [wanted, setPage] = useState(0);
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  const last = Math.ceil(rows.length / pageSize) - 1;
  const page = Math.min(wanted, last);
  const all = sort.at < 0 ? rows : sorted(rows, columns[sort.at]!, sort.sign);
  const shown = all.slice(page * pageSize, (page + 1) * pageSize);
  const direction = sort.sign > 0 ? 'ascending' : 'descending';
  const sortBy = (at: number): void => {
    const first = columns[at]!.kind?.includes('number') ? -1 : 1;
    setSort({ at, sign: at === sort.at ? -sort.sign : first });
    setPage(0);
  };
  return (
    <>
      <div class="scroll">
        <table>
          <thead>
            <tr>
              {columns.map(({ name, head, kind, value }, at) => (
                <th key={name} class={kind} aria-sort={at === sort.at ? direction : undefined}>
                  {value ? (
                    <button type="button" onClick={() => sortBy(at)}>
                      {name}
                    </button>
                  ) : (
                    <span>{head ?? name}</span>
                  )}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((row) => (
              <tr key={id(row)}>
                {columns.map(({ name, kind, value, cell = value }) => (
                  <td key={name} class={kind}>
                    {cell?.(row)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {last > 0 && (
        <footer>
          <span>
            {count(page * pageSize + 1)}–{count(page * pageSize + shown.length)} of{' '}
            {count(rows.length)}
          </span>
          <button type="button" disabled={page === 0} onClick={() => setPage(page - 1)}>
            Previous
          </button>
          <button type="button" disabled={page === last} onClick={() => setPage(page + 1)}>
            Next
          </button>
        </footer>
      )}
    </>
  );
}

/** A table in a card, with a field that filters the rows by their ids. */
export function FilteredTable<Row>({
  title,
  ...table
}: TableProps<Row> & { title: string }): VNode {
  const [filter, setFilter] = useState('');
  const part = filter.trim().toLowerCase();
  const rows = table.rows.filter((row) => `${table.id(row)}`.toLowerCase().includes(part));
  const field = (
    <input
      type="search"
      aria-label="Filter"
      placeholder="Filter by name"
      maxLength={256}
      onInput={(event) => setFilter(event.currentTarget.value)}
    />
  );
  return (
    <Card title={title} note={field}>
      <Table
        {...table}
        rows={rows}
        {...(part === '' ? {} : { empty: 'No name matches the filter.' })}
      />
    </Card>
  );
}
