import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { counted } from '../../../base/model/quantities.ts';
import type { Input, PartitionState } from '../api.ts';
import { capital, count, UNKNOWN, visible } from './format.ts';
import { href } from './route.ts';

type Tone = 'good' | 'warn' | 'bad' | 'plain';
type With<Props> = Props & { children?: ComponentChildren };

export const Badge = ({ tone = 'plain', children }: With<{ tone?: Tone }>): VNode => (
  <span class={`badge ${tone}`}>{children}</span>
);

export const Notice = ({ tone, children }: With<{ tone: Tone }>): VNode => (
  <p class={`notice ${tone}`} role="alert">
    {children}
  </p>
);

export const Warnings = ({ of }: { of: readonly string[] }): VNode => (
  <>
    {of.map((text) => (
      <Notice key={text} tone="warn">
        {text}
      </Notice>
    ))}
  </>
);

/** Says what the visitor's rights leave out. That is not a fault, so it is not an alert. */
export const Scope = ({
  isPartial,
  denied,
}: {
  isPartial: boolean;
  denied: string | false | undefined;
}): VNode | false =>
  Boolean(isPartial || denied) && (
    <p class="note">
      {isPartial && 'Counts and health cover only the topics that you may see. '}
      {denied && `${denied} need the right Describe on the cluster.`}
    </p>
  );

/** Says that totals are partial. */
export const Missing = ({
  count,
  of = 'Messages, size and rate lack',
}: {
  count: number;
  of?: string;
}): VNode | false =>
  count > 0 && (
    <Notice tone="warn">
      {of} {counted(count, 'partition')} for which no leader answers.
    </Notice>
  );

const PROBLEMS = {
  offline: ['bad', 'Offline'],
  waiting: ['bad', 'Leader waits'],
  'below-minimum': ['bad', 'Too few in sync'],
  'under-replicated': ['warn', 'Under-replicated'],
  none: ['good', 'Healthy'],
} as const;

/**
 * Of a partition, or the worst of `partitionCount`. The others may serve, so the whole is not
 * called offline.
 */
export function Health({
  problem,
  partitionCount = 1,
}: Pick<PartitionState, 'problem'> & { partitionCount?: number }): VNode {
  const [tone, label] = PROBLEMS[problem ?? 'none'];
  const isPart = problem === 'offline' && partitionCount > 1;
  return <Badge tone={tone}>{isPart ? 'Partitions offline' : label}</Badge>;
}

export const TopicLink = ({ name, tab = '' }: { name: string; tab?: string }): VNode => (
  <a href={href('topic', { name, tab })}>{name}</a>
);

/** Leads to the messages from an offset on. */
export function OffsetLink({ topic: name, partition, offset }: Input<'message'>): VNode | string {
  const params = { name, partition: `${partition}`, start: 'offset', offset: `${offset}` };
  return offset < 0 ? UNKNOWN : <a href={href('topic', params)}>{count(offset)}</a>;
}

/** The head of a page; its children are the actions. */
export function Title({
  text,
  above,
  badge,
  children,
}: With<{ text: string; above?: string; badge?: ComponentChildren }>): VNode {
  useLayoutEffect(() => {
    document.title = `${visible(text)} · Varve`;
  }, [text]);
  return (
    <div class="title">
      {above !== undefined && (
        <a class="above" href={href(above.toLowerCase())}>
          {above}
        </a>
      )}
      <h1>{text}</h1>
      {badge}
      <div class="actions">{children}</div>
    </div>
  );
}

export const Tabs = ({
  page,
  name,
  tabs,
  current,
}: {
  page: string;
  name: string;
  tabs: Readonly<Record<string, string>>;
  current: string;
}): VNode => (
  <nav class="tabs" aria-label={capital(page)}>
    {Object.entries(tabs).map(([tab, label]) => (
      <a key={tab} href={href(page, { name, tab })} aria-current={tab === current && 'page'}>
        {label}
      </a>
    ))}
  </nav>
);

export const Stats = ({ of }: { of: Readonly<Record<string, string>> }): VNode => (
  <dl class="stats">
    {Object.entries(of).map(([label, value]) => (
      <div key={label}>
        <dt>{label}</dt>
        <dd>{value}</dd>
      </div>
    ))}
  </dl>
);

export const Card = ({
  title,
  note,
  children,
}: With<{ title: string; note?: ComponentChildren }>): VNode => (
  <section class="card" aria-label={title}>
    <header>
      <h2>{title}</h2>
      <div class="note">{note}</div>
    </header>
    {children}
  </section>
);

/** The browser's modal dialog keeps the focus inside, closes on Escape and gives the focus back. */
export function Dialog({
  title,
  kind = '',
  onClose,
  children,
}: With<{ title: string; kind?: string; onClose(): void }>): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const element = dialog.current!;
    element.showModal();
    element.querySelector<HTMLElement>('input, select, textarea')?.focus();
    return () => element.close();
  }, []);
  return (
    <dialog
      ref={dialog}
      class={kind}
      aria-label={title}
      onClose={() => dialog.current && onClose()}
    >
      <header>
        <h2>{title}</h2>
        <button type="button" class="quiet" aria-label="Close" onClick={onClose}>
          ✕
        </button>
      </header>
      {children}
    </dialog>
  );
}

/** The named fields of a form, as text. */
export const valuesOf = (form: HTMLFormElement): Record<string, string> =>
  Object.fromEntries(Array.from(new FormData(form), ([name, value]) => [name, String(value)]));
