import type { VNode } from 'preact';
import { OPERATIONS, type Resource } from '../../../base/model/acl.ts';
import type { Quota } from '../../../client/api/admin-access.ts';
import { type Action, Choice, Field, numberOf } from './forms.tsx';
import type { Params } from './route.ts';

export const RESOURCE_NAMES: Readonly<Record<Resource, string>> = {
  topic: 'Topic',
  group: 'Group or queue',
  'transactional-id': 'Transactional id',
  cluster: 'Cluster',
};

export const operationOptions: readonly (readonly [string, string])[] = [
  ...OPERATIONS.slice(1),
  'All',
].map((each) => [each, each]);

const Passwords = (): VNode => (
  <>
    <label>
      Password
      <input name="password" type="password" required autocomplete="new-password" />
    </label>
    <label>
      Password again
      <input name="again" type="password" required autocomplete="new-password" />
    </label>
  </>
);

function passwordOf({ password, again }: Params): string | undefined {
  if (password !== again) throw new Error('The two passwords differ.');
  return password;
}

export const createUser: Action = {
  label: 'Create user',
  change: 'createUser',
  form: () => (
    <>
      <Field label="Name" name="user" />
      <Passwords />
    </>
  ),
  input: (values) => ({ user: values['user'], password: passwordOf(values) }),
};

export const setPassword = (user: string): Action => ({
  label: 'Change password',
  change: 'setPassword',
  form: () => <Passwords />,
  input: (values) => ({ user, password: passwordOf(values) }),
});

export const setMode = (mode: string): Action => ({
  label: 'Change mode',
  change: 'setBrokerSetting',
  form: ({ value = mode }) => (
    <Choice
      label="Mode of all brokers"
      name="value"
      value={value}
      options={[
        ['off', 'off: everybody may do everything'],
        ['audit', 'audit: log what would be denied'],
        ['enforce', 'enforce: allow only what ACLs allow'],
      ]}
    />
  ),
  input: ({ value }) => ({ name: 'access.mode', value }),
});

const ROLES = {
  consumer: 'Consumer: reads topics',
  producer: 'Producer: writes and creates topics',
  admin: 'Administrator: everything',
  operation: 'One operation',
};

const namesOf = (text = ''): string[] | undefined =>
  text.trim() === '' ? undefined : text.split(',').map((name) => name.trim());

function grantOf({ role, topic, group, transactionalId, operation, resource, name }: Params) {
  if (role === 'admin') return { admin: true };
  if (role === 'consumer') return { consumer: namesOf(topic), group: namesOf(group) };
  if (role === 'producer')
    return { producer: namesOf(topic), transactionalId: namesOf(transactionalId) };
  const field = resource === 'transactional-id' ? 'transactionalId' : resource!;
  return { operation, [field]: resource === 'cluster' || namesOf(name) };
}

export const grant = (user?: string): Action => ({
  label: 'Grant rights',
  change: 'grant',
  form: ({ role = 'consumer', resource }) => (
    <>
      <Field label="User" name="user" initial={user} />
      <Choice label="Role" name="role" options={Object.entries(ROLES)} />
      {(role === 'consumer' || role === 'producer') && <Field label="Topics" name="topic" />}
      {role === 'consumer' && <Field label="Groups or queues" name="group" blank="None" />}
      {role === 'producer' && (
        <Field label="Transactional ids" name="transactionalId" blank="None" />
      )}
      {role === 'operation' && (
        <>
          <Choice label="Operation" name="operation" options={operationOptions} />
          <Choice label="On" name="resource" options={Object.entries(RESOURCE_NAMES)} />
          {resource !== 'cluster' && <Field label="Names" name="name" />}
        </>
      )}
      <Field label="From the addresses" name="host" blank="All" />
      <small>Put commas between names. shop-* is a prefix, and * alone means all.</small>
      <label class="check">
        <input type="checkbox" name="deny" /> Deny these rights instead
      </label>
    </>
  ),
  input: (values) => ({
    user: values['user'],
    ...grantOf(values),
    host: namesOf(values['host']),
    deny: values['deny'] !== undefined,
  }),
});

const RATES = {
  producerByteRate: 'Bytes in a second',
  consumerByteRate: 'Bytes out a second',
  controllerMutationRate: 'Partitions created or deleted a second',
  connectionCreationRate: 'New connections a second',
} as const;
type Rate = keyof typeof RATES;

/** Only an address has a rate of connections, and it has no other. */
const ratesOf = (isAddress: boolean): Rate[] =>
  (Object.keys(RATES) as Rate[]).filter((key) => (key === 'connectionCreationRate') === isAddress);

const RateFields = ({ isAddress, now = {} }: { isAddress: boolean; now?: Quota }): VNode => (
  <>
    {ratesOf(isAddress).map((key) => (
      <Field key={key} label={RATES[key]} name={key} initial={now[key]} blank="No limit" />
    ))}
  </>
);

function ratesIn(values: Params, isAddress: boolean, blank: null | undefined): object {
  const rateOf = (key: Rate) => {
    const rate = numberOf(values[key]?.trim());
    // JSON would make it null, which removes the limit.
    if (!Number.isFinite(rate ?? 0)) throw new Error(`"${RATES[key]}" must be a number.`);
    return rate ?? blank;
  };
  return Object.fromEntries(ratesOf(isAddress).map((key) => [key, rateOf(key)]));
}

export const addQuota: Action = {
  label: 'Set quota',
  change: 'setQuota',
  form: ({ kind }) => (
    <>
      <Choice
        label="For"
        name="kind"
        options={[
          ['', 'A user, a client id, or both'],
          ['ip', 'An IP address'],
        ]}
      />
      {kind ? <Field label="Address" name="ip" /> : null}
      {!kind && <Field label="User" name="user" blank="Any" />}
      {!kind && <Field label="Client id" name="clientId" blank="Any" />}
      <small>* stands for each one that has no quota of its own.</small>
      <RateFields isAddress={Boolean(kind)} />
    </>
  ),
  input: ({ user, clientId, ip, ...values }) => ({
    user: user || undefined,
    clientId: clientId || undefined,
    ip,
    ...ratesIn(values, ip !== undefined, undefined),
  }),
};

export function quotaActions(now: Quota): Action[] {
  const { user, clientId, ip } = now;
  const isAddress = ip !== undefined;
  const input = (values: Params) => ({ user, clientId, ip, ...ratesIn(values, isAddress, null) });
  const form = () => <RateFields isAddress={isAddress} now={now} />;
  return [
    { label: 'Change quota', change: 'setQuota', form, input },
    { label: 'Remove quota', change: 'setQuota', input },
  ];
}
