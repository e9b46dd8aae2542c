import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { InsideView, VisitorView } from '../api.ts';
import { Badge, Notice, valuesOf } from './components.tsx';
import { call, refreshViews } from './data.tsx';

/** The place in the console, while the browser is at the OpenID provider. */
const PLACE_KEY = 'varve-place';

/**
 * Completes a login if the provider has sent the browser here. Resolves to what went wrong, or to
 * ''.
 */
export async function finishOidc(): Promise<string> {
  const query = location.search;
  if (!new URLSearchParams(query).has('state')) return '';
  // The code must not stay in the history.
  history.replaceState(null, '', location.pathname);
  try {
    await call('finishOidc', { query });
    history.replaceState(null, '', `#${sessionStorage.getItem(PLACE_KEY) ?? ''}`);
    return '';
  } catch (error) {
    return (error as Error).message;
  }
}

async function beginOidc(): Promise<void> {
  const { url } = await call('beginOidc', {});
  sessionStorage.setItem(PLACE_KEY, location.hash.slice(1));
  location.assign(url);
}

interface LoginProps extends Pick<VisitorView, 'ways' | 'hasEnded'> {
  readonly failure: string;
  onDone(): void;
}

export function LoginPage({ ways, hasEnded, failure, onDone }: LoginProps): VNode {
  const form = useRef<HTMLFormElement>(null);
  const [error, setError] = useState(failure);
  const [isBusy, setBusy] = useState(false);
  useLayoutEffect(() => {
    document.title = 'Log in · Varve';
    form.current!.querySelector<HTMLElement>('input, button')?.focus();
  }, []);
  async function attempt(step: Promise<unknown>, then = onDone): Promise<void> {
    setBusy(true);
    await step.then(then, ({ message }: Error) => setError(message));
    setBusy(false);
    refreshViews();
  }
  const { isNeeded, isPrivate } = ways;
  const [byPassword, byOidc] = [isPrivate && ways.byPassword, isPrivate && ways.byOidc];
  return (
    <main class="login">
      <form
        ref={form}
        class="card"
        onSubmit={(event) => {
          event.preventDefault();
          const { name = '', password = '' } = valuesOf(event.currentTarget);
          void attempt(call('login', { name, password }));
        }}
      >
        <h1 class="brand">
          <img src="console/icon.svg" alt="" /> Log in to Varve
        </h1>
        {hasEnded && !error && <Notice tone="warn">Your login has ended.</Notice>}
        {!isPrivate && (
          <Notice tone="warn">
            A login from another machine needs TLS. Set http.tls.cert.file and http.tls.key.file.
          </Notice>
        )}
        {isPrivate && !byPassword && !byOidc && (
          <Notice tone="warn">
            The cluster has no users yet. Create one with varve user create.
          </Notice>
        )}
        {byPassword && (
          <>
            <label>
              User name
              <input name="name" required autocomplete="username" autocapitalize="off" />
            </label>
            <label>
              Password
              <input name="password" type="password" required autocomplete="current-password" />
            </label>
          </>
        )}
        {error && <Notice tone="bad">{error}</Notice>}
        {byPassword && (
          <button type="submit" class="primary" disabled={isBusy}>
            Log in
          </button>
        )}
        {byOidc && (
          <button
            type="button"
            class={byPassword ? '' : 'primary'}
            disabled={isBusy}
            onClick={() => attempt(beginOidc(), () => {})}
          >
            Log in with single sign-on
          </button>
        )}
        {!isNeeded && (
          <button type="button" class="quiet" onClick={() => attempt(call('logout', {}))}>
            Go on without a login
          </button>
        )}
      </form>
    </main>
  );
}

const MODES = { off: 'plain', audit: 'warn', enforce: 'good' } as const;

export const Mode = ({ mode }: Pick<InsideView, 'mode'>): VNode => (
  <Badge tone={MODES[mode]}>access: {mode}</Badge>
);

/** Who is logged in, and the way in or out. */
export function Account({
  inside: { principal, mode },
  ways,
  onLogin,
  tell,
}: Pick<VisitorView, 'ways'> & {
  inside: InsideView;
  onLogin(): void;
  tell(text: string): void;
}): VNode {
  const logOut = () => call('logout', {}).then(refreshViews, ({ message }: Error) => tell(message));
  return (
    <>
      {(mode !== 'off' || principal !== null) && (
        <span class="wide">
          <Mode mode={mode} />
        </span>
      )}
      {principal === null ? (
        (mode !== 'off' || ways.byPassword || ways.byOidc) && (
          <button type="button" onClick={onLogin}>
            Log in
          </button>
        )
      ) : (
        <>
          <button type="button" class="account" title={principal} popovertarget="account">
            {principal.replace(/^User:/, '')}
          </button>
          <div id="account" popover="auto">
            <p>
              <code>{principal}</code> <Mode mode={mode} />
            </p>
            <button type="button" onClick={logOut}>
              Log out
            </button>
          </div>
        </>
      )}
    </>
  );
}
