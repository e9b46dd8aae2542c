import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Api, Input, Output } from '../api.ts';
import { Notice } from './components.tsx';

const REFRESH_MS = 3_000;
/** A node that hangs closes no connection. One that runs answers within 25 s. */
const ANSWER_MS = 35_000;
/** With these the node, or a proxy before it, says nothing of the outcome. */
const NO_OUTCOME = [429, 502, 503, 504];
const CHANGE_EVENT = 'varve-change';
/** Views load again at once after a change, and when their tab comes back. */
const WAKING_EVENTS = [CHANGE_EVENT, 'visibilitychange'];

export const refreshViews = (): boolean => document.dispatchEvent(new Event(CHANGE_EVENT));

/** Calls `listener` after each change that this page makes. Returns how to stop that. */
export function onChange(listener: () => void): () => void {
  document.addEventListener(CHANGE_EVENT, listener);
  return () => document.removeEventListener(CHANGE_EVENT, listener);
}

/** A login or a right is missing. */
class Denial extends Error {}

/** The node may or may not have carried out the call. */
export class Unanswered extends Error {}

export async function call<Name extends keyof Api>(
  name: Name,
  input: Input<Name>,
  signal?: AbortSignal,
): Promise<Output<Name>> {
  const late = AbortSignal.timeout(ANSWER_MS);
  const response = await fetch(`console/api/${name}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(input),
    signal: signal ? AbortSignal.any([signal, late]) : late,
  }).catch(() => {
    throw new Unanswered('The node does not answer.');
  });
  const result = await response.json().catch(() => undefined);
  if (response.ok && result !== undefined) return result;
  const message = result?.error ?? `The answer cannot be read (HTTP ${response.status}).`;
  if (result === undefined || NO_OUTCOME.includes(response.status)) throw new Unanswered(message);
  throw response.status === 401 || response.status === 403
    ? new Denial(message)
    : new Error(message);
}

/** Runs `work` now and after each pause, while the tab is visible. Returns how to stop that. */
export function repeat(pauseMs: number, work: (signal: AbortSignal) => Promise<void>): () => void {
  const stopped = new AbortController();
  const { signal } = stopped;
  let due = Promise.withResolvers<unknown>();
  for (const name of WAKING_EVENTS)
    document.addEventListener(name, (event) => due.resolve(event), { signal });
  void (async () => {
    while (!signal.aborted) {
      if (!document.hidden) await work(signal);
      setTimeout(due.resolve, pauseMs);
      await due.promise;
      due = Promise.withResolvers();
    }
  })();
  return () => stopped.abort();
}

export interface Loaded<T> {
  readonly data?: T | undefined;
  readonly error?: string;
  readonly isDenied?: boolean;
}

/**
 * Keeps the response of a call fresh. After a failure it has the error, and the last response
 * unless that is now denied.
 */
export function useCall<Name extends keyof Api>(
  name: Name,
  input: Input<Name>,
  pauseMs: number = REFRESH_MS,
): Loaded<Output<Name>> {
  const key = JSON.stringify([name, input]);
  const [state, setState] = useState<Loaded<Output<Name>> & { key: string }>({ key });
  useLayoutEffect(() => {
    let data: Output<Name> | undefined;
    return repeat(pauseMs, async (signal) => {
      try {
        data = await call(name, input, signal);
        setState({ key, data });
      } catch (error) {
        const isDenied = error instanceof Denial;
        if (isDenied) data = undefined;
        if (!signal.aborted) setState({ key, data, isDenied, error: (error as Error).message });
      }
    });
  }, [key]);
  return state.key === key ? state : {};
}

export function Show<T>({
  loaded: { data, error, isDenied },
  children,
}: {
  loaded: Loaded<T>;
  children: (data: T) => ComponentChildren;
}): VNode {
  return (
    <>
      {error !== undefined && (
        <Notice tone={isDenied ? 'warn' : 'bad'}>
          {error}
          {data !== undefined && <small>This view shows the last known state.</small>}
        </Notice>
      )}
      {data !== undefined
        ? children(data)
        : error === undefined && <p class="empty late">Loading…</p>}
    </>
  );
}
