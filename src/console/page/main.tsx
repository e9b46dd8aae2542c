import { options, render, type VNode } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ContactView, InsideView, VisitorView } from '../api.ts';
import { AccessPage } from './access.tsx';
import { BeginAction, ChangeDialog } from './actions.tsx';
import { BrokerPage } from './broker.tsx';
import { ClusterPage } from './cluster.tsx';
import { Badge, Notice, Title } from './components.tsx';
import { Show, useCall } from './data.tsx';
import { capital, visible } from './format.ts';
import type { Action } from './forms.tsx';
import { GroupPage, GroupsPage } from './groups.tsx';
import { JumpDialog, SECTIONS } from './jump.tsx';
import { handleKey } from './keys.ts';
import { Account, finishOidc, LoginPage } from './login.tsx';
import { QueuePage } from './queue.tsx';
import { QueuesPage } from './queues.tsx';
import { href, type Params, useRoute } from './route.ts';
import { TopicPage, TopicsPage } from './topics.tsx';
import { TransactionsPage } from './transactions.tsx';

const TOAST_MS = 6_000;
const HISTORIES_MAX = 3;
const THEME_KEY = 'varve-theme';

type Page = (props: { name: string; params: Params; mode: InsideView['mode'] }) => VNode;

const PAGES = new Map<string, readonly [section: string, page: Page]>([
  ['cluster', ['Cluster', ClusterPage]],
  ['broker', ['Cluster', BrokerPage]],
  ['topics', ['Topics', TopicsPage]],
  ['topic', ['Topics', TopicPage]],
  ['groups', ['Groups', GroupsPage]],
  ['group', ['Groups', GroupPage]],
  ['queues', ['Queues', QueuesPage]],
  ['queue', ['Queues', QueuePage]],
  ['transactions', ['Transactions', TransactionsPage]],
  ['access', ['Access', AccessPage]],
]);

const NotFound: Page = () => <Title above="Cluster" text="No such page" />;

function App({ failure }: { failure: string }): VNode {
  const loaded = useCall('visitor', {});
  const [asked, setAsked] = useState(failure === '' ? undefined : { failure });
  if (loaded.data === undefined)
    return (
      <main>
        <Show loaded={loaded}>{() => null}</Show>
      </main>
    );
  const { ways, hasEnded, inside } = loaded.data;
  if (inside === null || (asked !== undefined && inside.principal === null)) {
    const done = (): void => setAsked(undefined);
    return <LoginPage {...{ ways, hasEnded }} failure={asked?.failure ?? ''} onDone={done} />;
  }
  // Nothing that one user has seen stays for the next.
  return (
    <Frame
      key={inside.principal}
      node={inside}
      ways={ways}
      onLogin={() => setAsked({ failure: '' })}
    />
  );
}

function Frame({
  node,
  ways,
  onLogin,
}: {
  node: InsideView;
  ways: VisitorView['ways'];
  onLogin(): void;
}): VNode {
  const { page, params } = useRoute();
  const { name = '' } = params;
  const [section, Page] = PAGES.get(page) ?? ['', NotFound];
  const main = useRef<HTMLElement>(null);
  const [action, setAction] = useState<Action>();
  const [isJumping, setJumping] = useState(false);
  const [toast, setToast] = useState('');
  useLayoutEffect(() => {
    const listener = (event: KeyboardEvent): void => handleKey(event, () => setJumping(true));
    addEventListener('keydown', listener);
    return () => removeEventListener('keydown', listener);
  }, []);
  useLayoutEffect(() => {
    setAction(undefined);
    main.current!.focus();
    scrollTo(0, 0);
  }, [page, name]);
  useEffect(() => {
    const timer = setTimeout(() => setToast(''), TOAST_MS);
    return () => clearTimeout(timer);
  }, [toast]);
  return (
    <BeginAction.Provider value={node.isReadOnly ? undefined : setAction}>
      <header class="top">
        <a class="brand" href={href('cluster')} aria-label="Varve">
          <img src="console/icon.svg" alt="" />
          <span class="wide">Varve</span>
        </a>
        <nav aria-label="Main">
          {SECTIONS.map((each) => (
            <a key={each} href={href(each.toLowerCase())} aria-current={each === section && 'page'}>
              {each}
            </a>
          ))}
        </nav>
        <span class="note wide">
          {node.isReadOnly && <Badge>read-only</Badge>} Node {node.nodeId} · v{node.version}
        </span>
        <Account inside={node} ways={ways} onLogin={onLogin} tell={setToast} />
        <button type="button" onClick={() => setJumping(true)}>
          Go to <kbd class="wide">Ctrl K</kbd>
        </button>
        <button
          type="button"
          class="quiet theme"
          aria-label="Switch between light and dark"
          onClick={switchTheme}
        />
      </header>
      <main ref={main} tabIndex={-1}>
        <Contact />
        {/* A page begins anew when rights change, so that it drops the messages that it holds. */}
        <Page key={`${node.rights} ${name}`} name={name} params={params} mode={node.mode} />
      </main>
      {action && (
        <ChangeDialog action={action} onClose={() => setAction(undefined)} tell={setToast} />
      )}
      {isJumping && <JumpDialog onClose={() => setJumping(false)} />}
      <output class="toast">{toast}</output>
    </BeginAction.Provider>
  );
}

/**
 * Stands above every page, as each would otherwise pass stale metadata or an empty store off as
 * true.
 */
function Contact(): VNode | false {
  const { data, error } = useCall('contact', {});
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

const shown = (child: unknown): unknown => {
  if (typeof child === 'string') return visible(child);
  return Array.isArray(child) ? child.map(shown) : child;
};

// Keys, names and errors come from users. This one place sees every text of the page.
options.vnode = ({ props }) => {
  if (props.children !== undefined) Object.assign(props, { children: shown(props.children) });
};

const { style } = document.documentElement;

/** Switches between the system's theme and its opposite. */
function switchTheme(): void {
  const opposite = matchMedia('(prefers-color-scheme: dark)').matches ? 'light' : 'dark';
  style.colorScheme = style.colorScheme === opposite ? '' : opposite;
  localStorage.setItem(THEME_KEY, style.colorScheme);
}

void finishOidc().then((failure) =>
  render(<App failure={failure} />, document.getElementById('app')!),
);
// Last, because a browser that blocks storage throws here.
style.colorScheme = localStorage.getItem(THEME_KEY) ?? '';
