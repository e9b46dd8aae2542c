import type { VNode } from 'preact';
import type { ConsoleRow, ContactView } from '../api.ts';
import { Notice } from './components.tsx';
import type { Loaded } from './data.tsx';
import { capital } from './format.ts';
import { href } from './route.ts';

const HISTORIES_MAX = 3;

/**
 * Stands above every page, as each would otherwise pass stale metadata or an empty store off as
 * true.
 */
export function Contact({ data, error }: Loaded<ContactView>): VNode | false {
  if (data === undefined || error !== undefined) return false;
  const more = data.histories.length - HISTORIES_MAX;
  return (
    <>
      <Staleness {...data} />
      {data.histories.slice(-HISTORIES_MAX).map((text) => (
        <Notice key={text} tone="bad">
          {capital(text)}. <a href={href('topics')}>Show deleted topics</a>
        </Notice>
      ))}
      {more > 0 && (
        <Notice tone="bad">The same holds for {more} more of the deleted topics.</Notice>
      )}
    </>
  );
}

function Staleness({ isStale, silence }: ContactView): VNode | false {
  if (!isStale)
    return (
      silence !== '' && (
        <Notice tone="warn">{capital(silence)}, but the controller knows of no failure.</Notice>
      )
    );
  return (
    <Notice tone="bad">
      <b>No controller answers.</b> Topics, settings and leaders cannot change until a majority of
      the voters runs.
      <small>
        This node shows the last metadata that it knows.
        {silence !== '' && ` ${capital(silence)}, which counts as down here.`}
      </small>
    </Notice>
  );
}

/** Stands in place of the page while its own node is away: nothing on it is known to be true. */
export function NodeAway({
  nodeId,
  reason,
  consoles,
}: {
  nodeId: number;
  reason: string;
  consoles: readonly ConsoleRow[];
}): VNode {
  const others = consoles.filter((each) => each.nodeId !== nodeId);
  return (
    <Notice tone="bad">
      <b>This page has lost node {nodeId}, which serves it.</b> {capital(reason)}
      <small>
        It goes on when the node is back.
        {others.length > 0 && ' The consoles of the other nodes show the same cluster:'}
      </small>
      {others.map(({ nodeId, host, url }) => (
        <small key={nodeId}>
          Node {nodeId}: {url === null ? `on ${host}` : <a href={url + location.hash}>{url}</a>}
        </small>
      ))}
    </Notice>
  );
}
