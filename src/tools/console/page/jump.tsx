import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { Dialog } from './components.tsx';
import { useCall } from './data.tsx';
import { href } from './route.ts';

export const SECTIONS: readonly string[] = [
  'Cluster',
  'Topics',
  'Groups',
  'Queues',
  'Transactions',
  'Access',
];
const SHOWN_MAX = 9;

/** Goes to any page, topic, group or queue by a part of its name. */
export function JumpDialog({ onClose }: { onClose(): void }): VNode {
  const topics = useCall('topics', {}).data ?? [];
  const groups = useCall('groups', {}).data?.groups ?? [];
  const queues = useCall('queues', {}).data ?? [];
  const [part, setPart] = useState('');
  const named = (kind: string, name: string) => ({ kind, name, to: href(kind, { name }) });
  const found = [
    ...SECTIONS.map((name) => ({ kind: 'page', name, to: href(name.toLowerCase()) })),
    ...topics.map(({ name }) => named('topic', name)),
    ...groups.map(({ groupId }) => named('group', groupId)),
    ...queues.map(({ name }) => named('queue', name)),
  ].filter(({ name }) => name.toLowerCase().includes(part));
  // The shortest name is the closest match.
  if (part !== '') found.sort((a, b) => a.name.length - b.name.length);
  return (
    <Dialog title="Go to" kind="jump" onClose={onClose}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          event.currentTarget.querySelector('a')?.click();
        }}
      >
        <input
          aria-label="Name"
          placeholder="A topic, a group, a queue or a page"
          maxLength={256}
          onInput={(event) => setPart(event.currentTarget.value.trim().toLowerCase())}
        />
        <ul>
          {found.slice(0, SHOWN_MAX).map(({ kind, name, to }) => (
            <li key={to}>
              <a href={to} onClick={onClose}>
                <span>{name}</span> <small>{kind}</small>
              </a>
            </li>
          ))}
        </ul>
        {found.length === 0 && <p class="empty">No name matches.</p>}
      </form>
      <small class="wide">
        <kbd>↑</kbd> <kbd>↓</kbd> move through rows · <kbd>Enter</kbd> opens · <kbd>/</kbd> filters
        a page · <kbd>Esc</kbd> closes
      </small>
    </Dialog>
  );
}
