import type { VNode } from 'preact';
import type { ConfigEntry } from '../../../client/api/admin-configs.ts';
import { Badge } from './components.tsx';
import { type Loaded, Show } from './data.tsx';
import { inUnits } from './format.ts';
import { type Column, FilteredTable } from './table.tsx';

const settingColumns: readonly Column<ConfigEntry>[] = [
  {
    name: 'Name',
    kind: 'name',
    value: (row) => row.name,
    cell: ({ name, documentation }) => (
      <>
        <code>{name.split(/(?<=\.)/).map((part, at) => [part, <wbr key={at} />])}</code>
        <small class="wide">{documentation.replaceAll('`', '')}</small>
      </>
    ),
  },
  {
    name: 'Value',
    kind: 'name',
    cell: ({ name, value }) => (
      <>
        <code>{value}</code>
        <small>{inUnits(name, value)}</small>
      </>
    ),
  },
  {
    name: 'Source',
    value: (row) => row.source,
    cell: ({ source }) => <Badge tone={source === 'default' ? 'plain' : 'good'}>{source}</Badge>,
  },
];

/** Sorts explicitly configured settings first. */
const chosenFirst = (entries: readonly ConfigEntry[]): ConfigEntry[] =>
  entries.toSorted((a, b) => Number(a.source === 'default') - Number(b.source === 'default'));

/** The settings of a topic or a broker. */
export const SettingList = ({
  loaded,
  menu,
}: {
  loaded: Loaded<readonly ConfigEntry[]>;
  menu: Column<ConfigEntry>;
}): VNode => (
  <Show loaded={loaded}>
    {(entries) => (
      <FilteredTable
        title="Settings"
        rows={chosenFirst(entries)}
        columns={[...settingColumns, menu]}
        id={(row) => row.name}
      />
    )}
  </Show>
);
