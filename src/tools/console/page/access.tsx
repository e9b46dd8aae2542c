import type { ComponentChildren, VNode } from 'preact';
import { type Acl, aclText, resourceText } from '../../../base/model/acl.ts';
import type { AccessMode, Quota, UserDescription } from '../../../client/api/admin-access.ts';
import type { AclQuery, Request, Some } from '../api.ts';
import {
  addQuota,
  createUser,
  grant,
  operationOptions,
  quotaActions,
  RESOURCE_NAMES,
  setMode,
  setPassword,
} from './access-forms.tsx';
import { ActionButton, ActionMenu, menuColumn } from './actions.tsx';
import { Badge, Notice, Title, valuesOf } from './components.tsx';
import { type Loaded, Show, useCall } from './data.tsx';
import { count, size, UNKNOWN } from './format.ts';
import { Choice, direct, Field } from './forms.tsx';
import { Mode } from './login.tsx';
import { go, href, type Params } from './route.ts';
import { type Column, numbers, Table, wide } from './table.tsx';

/** These lists can be long, and they seldom change. */
const REFRESH_MS = 15_000;
const TABS = { '': 'Users', rights: 'Rights', quotas: 'Quotas', explain: 'Explain' };

export function AccessPage({ params, mode }: { params: Params; mode: AccessMode }): VNode {
  const { tab = '' } = params;
  return (
    <>
      <Title text="Access" badge={<Mode mode={mode} />}>
        {tab === '' && <ActionButton action={createUser} />}
        {tab === 'rights' && <ActionButton action={grant(params['user'])} />}
        {tab === 'quotas' && <ActionButton action={addQuota} />}
        <ActionMenu of="access" actions={[setMode(mode)]} />
      </Title>
      {mode !== 'enforce' && (
        <Notice tone="warn">
          Rights are not enforced: whoever reaches the cluster may do everything.
          {mode === 'audit' && ' The audit log tells what would be denied.'}
        </Notice>
      )}
      <nav class="tabs" aria-label="Access">
        {Object.entries(TABS).map(([id, label]) => (
          <a key={id} href={href('access', { tab: id })} aria-current={id === tab && 'page'}>
            {label}
          </a>
        ))}
      </nav>
      {tab === '' && <Users params={params} />}
      {tab === 'rights' && <Rights params={params} />}
      {tab === 'quotas' && <Quotas params={params} />}
      {tab === 'explain' && <Explain params={params} />}
    </>
  );
}

/** A form whose values stand in the URL. */
const Query = ({
  params,
  verb = 'Filter',
  children,
}: {
  params: Params;
  verb?: string;
  children: ComponentChildren;
}): VNode => (
  <form
    key={JSON.stringify(params)}
    onSubmit={(event) => {
      event.preventDefault();
      go('access', { tab: params['tab'] ?? '', ...valuesOf(event.currentTarget) });
    }}
  >
    {children}
    <button type="submit">{verb}</button>
  </form>
);

function Rows<Row>({
  loaded,
  ...table
}: {
  loaded: Loaded<Some<Row>>;
  columns: readonly Column<Row>[];
  id: (row: Row) => string;
  empty: string;
}): VNode {
  return (
    <Show loaded={loaded}>
      {({ rows, hasMore }) => (
        <>
          {hasMore && (
            <Notice tone="warn">
              These are only {count(rows.length)} of them. Narrow the filter to see the others.
            </Notice>
          )}
          <Table rows={rows} {...table} />
        </>
      )}
    </Show>
  );
}

const userColumns: readonly Column<UserDescription>[] = [
  {
    name: 'Name',
    kind: 'name',
    value: (row) => row.name,
    cell: ({ name }) => <a href={href('access', { tab: 'rights', user: name })}>{name}</a>,
  },
  wide({
    name: 'Password for',
    cell: (row) => row.passwords.map(({ mechanism }) => <Badge key={mechanism}>{mechanism}</Badge>),
  }),
  menuColumn(
    (row) => `user ${row.name}`,
    ({ name: user }) => [
      grant(user),
      setPassword(user),
      direct('Delete user', 'deleteUser', { user }),
    ],
  ),
];

function Users({ params }: { params: Params }): VNode {
  const { part } = params;
  return (
    <section class="card query" aria-label="Users">
      <Query params={params}>
        <Field label="Name contains" name="part" type="search" initial={part} blank="Any name" />
      </Query>
      <Rows
        loaded={useCall('users', { part }, REFRESH_MS)}
        columns={userColumns}
        id={(row) => row.name}
        empty="No users with a password. Certificates and tokens need none."
      />
    </section>
  );
}

const aclColumns: readonly Column<Acl>[] = [
  { name: 'User', kind: 'name', value: (row) => row.principal.replace(/^User:/, '') },
  {
    name: 'Right',
    value: (row) => `${row.permission} ${row.operation}`,
    cell: ({ permission, operation }) => (
      <Badge tone={permission === 'allow' ? 'good' : 'bad'}>
        {permission} {operation}
      </Badge>
    ),
  },
  {
    name: 'On',
    kind: 'name',
    value: resourceText,
    cell: (row) => (
      <>
        {resourceText(row)}
        {row.host !== '*' && <small>from {row.host}</small>}
      </>
    ),
  },
  menuColumn(aclText, (acl) => [direct('Revoke', 'revoke', acl)]),
];

function Rights({ params }: { params: Params }): VNode {
  const { user, resource, name } = params;
  const kinds = [['', 'All'] as const, ...Object.entries(RESOURCE_NAMES)];
  return (
    <section class="card query" aria-label="Rights">
      <Query params={params}>
        <Field label="Of the user" name="user" type="search" initial={user} blank="Any user" />
        <Choice label="Kind" name="resource" initial={resource} options={kinds} />
        <Field label="Applies to the name" name="name" initial={name} blank="Any name" />
      </Query>
      <Rows
        loaded={useCall('acls', { user, resource, name } as AclQuery, REFRESH_MS)}
        columns={aclColumns}
        id={aclText}
        empty="No ACL matches."
      />
    </section>
  );
}

const whomOf = ({ user, clientId, ip }: Quota): string =>
  Object.entries({ user, 'client id': clientId, address: ip })
    .flatMap(([kind, name]) => (name === undefined ? [] : `${kind} ${name}`))
    .join(' with ');

const bytes = (rate: number | null): string => (rate === null ? UNKNOWN : `${size(rate)}/s`);
const times = (rate: number | null): string => (rate === null ? UNKNOWN : `${rate}/s`);

const quotaColumns: readonly Column<Quota>[] = [
  { name: 'For', kind: 'name', value: whomOf },
  numbers('In', (row) => row.producerByteRate ?? null, bytes),
  numbers('Out', (row) => row.consumerByteRate ?? null, bytes),
  wide(numbers('Partitions', (row) => row.controllerMutationRate ?? null, times)),
  wide(numbers('Connections', (row) => row.connectionCreationRate ?? null, times)),
  menuColumn(whomOf, quotaActions),
];

function Quotas({ params }: { params: Params }): VNode {
  const { part } = params;
  return (
    <section class="card query" aria-label="Quotas">
      <Query params={params}>
        <Field label="Name contains" name="part" type="search" initial={part} blank="Any name" />
      </Query>
      <Rows
        loaded={useCall('quotas', { part }, REFRESH_MS)}
        columns={quotaColumns}
        id={whomOf}
        empty="No quotas."
      />
    </section>
  );
}

function Explain({ params }: { params: Params }): VNode {
  const { user, host, operation, resource, name } = params;
  const kinds = Object.entries(RESOURCE_NAMES);
  return (
    <section class="card query" aria-label="Explain">
      <Query params={params} verb="Explain">
        <Field label="User" name="user" initial={user} blank="You" />
        <Choice label="Operation" name="operation" initial={operation} options={operationOptions} />
        <Choice label="On" name="resource" initial={resource} options={kinds} />
        <Field label="Name" name="name" initial={name} blank="None for the cluster" />
        <Field label="From the address" name="host" initial={host} blank="Optional" />
      </Query>
      {operation === undefined ? (
        <p class="empty">Ask whether a user has a right, and which ACL decides.</p>
      ) : (
        <Response {...({ user, host, operation, resource, name } as Request)} />
      )}
    </section>
  );
}

const Response = (request: Request): VNode => (
  <Show loaded={useCall('explain', request)}>
    {({ allowed, reason }) => (
      <Notice tone={allowed ? 'good' : 'bad'}>
        <b>{allowed ? 'Allowed' : 'Denied'}:</b> {reason}
      </Notice>
    )}
  </Show>
);
