import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Place } from '../api.ts';
import { call } from './data.tsx';
import { count } from './format.ts';

const PLACES_AT_A_TIME = 50;
const COPIED_MS = 2_000;

export function save(parts: BlobPart[], name: string): void {
  const href = URL.createObjectURL(new Blob(parts, { type: 'application/octet-stream' }));
  Object.assign(document.createElement('a'), { href, download: name }).click();
  URL.revokeObjectURL(href);
}

export function CopyButton({ text }: { text: string }): VNode {
  const [outcome, setOutcome] = useState('');
  useLayoutEffect(() => {
    const timer = setTimeout(() => setOutcome(''), COPIED_MS);
    return () => clearTimeout(timer);
  }, [outcome]);
  const click = async (): Promise<void> => setOutcome((await copy(text)) ? 'Copied' : 'Not copied');
  return (
    <button type="button" class="quiet" onClick={click}>
      {outcome || 'Copy'}
    </button>
  );
}

async function copy(text: string): Promise<boolean> {
  if (isSecureContext)
    return await navigator.clipboard.writeText(text).then(
      () => true,
      () => false,
    );
  // A page that another machine serves without TLS has only the older way.
  const fill = (event: ClipboardEvent): void => {
    event.clipboardData?.setData('text/plain', text);
    event.preventDefault();
  };
  document.addEventListener('copy', fill);
  const isCopied = document.execCommand('copy');
  document.removeEventListener('copy', fill);
  return isCopied;
}

/** Saves the listed messages whole: the list has only their beginnings. */
export function ExportButton({
  topic,
  messages,
}: {
  topic: string;
  messages: readonly Place[];
}): VNode {
  const [{ isBusy, note }, setState] = useState({ isBusy: false, note: '' });
  async function run(): Promise<void> {
    // In the order of their partitions, so that the file can be produced again.
    const all = messages
      .map(({ partition, offset }) => ({ partition, offset }))
      .sort((a, b) => a.partition - b.partition || a.offset - b.offset);
    const lines: (string | null)[] = [];
    try {
      while (lines.length < all.length) {
        setState({ isBusy: true, note: `Read ${count(lines.length)} of ${count(all.length)}…` });
        const places = all.slice(lines.length, lines.length + PLACES_AT_A_TIME);
        lines.push(...(await call('exportMessages', { topic, places })));
      }
      const found = lines.flatMap((line) => (line === null ? [] : `${line}\n`));
      save(found, `${topic}.jsonl`);
      const gone = all.length - found.length;
      setState({
        isBusy: false,
        note: `Exported ${count(found.length)}.${gone > 0 ? ` ${count(gone)} no longer exist.` : ''}`,
      });
    } catch (error) {
      setState({ isBusy: false, note: `Nothing was exported: ${(error as Error).message}` });
    }
  }
  return (
    <span class="note">
      {note}
      <button type="button" class="quiet" disabled={isBusy || messages.length === 0} onClick={run}>
        Export
      </button>
    </span>
  );
}
