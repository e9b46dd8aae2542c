import { options, render, type VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { InsideView, Output, VisitorView } from '../api.ts';
import { AccessPage } from './access.tsx';
import { BeginAction, ChangeDialog } from './actions.tsx';
import { BrokerPage } from './broker.tsx';
import { ClusterPage } from './cluster.tsx';
import { Badge, Title } from './components.tsx';
import { Contact, NodeAway } from './contact.tsx';
import { Show, useCall } from './data.tsx';
import { visible } from './format.ts';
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
      whyAway={loaded.error}
      ways={ways}
      onLogin={() => setAsked({ failure: '' })}
    />
  );
}

function Frame({
  node,
  whyAway,
  ways,
  onLogin,
}: {
  node: InsideView;
  whyAway: string | undefined;
  ways: VisitorView['ways'];
  onLogin(): void;
}): VNode {
  const { page, params } = useRoute();
  const { name = '' } = params;
  const [section, Page] = PAGES.get(page) ?? ['', NotFound];
  const main = useRef<HTMLElement>(null);
  const [action, setAction] = useState<Action>();
  const [isJumping, setJumping] = useState(false);
  const [inDoubt] = useState(() => new Map<string, Output<'preview'>>());
  const contact = useCall('contact', {});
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
  // A deferred effect would let the timer of the last toast clear a new one.
  useLayoutEffect(() => {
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
      {whyAway !== undefined && (
        <main>
          <NodeAway nodeId={node.nodeId} reason={whyAway} consoles={contact.data?.consoles ?? []} />
        </main>
      )}
      <main ref={main} tabIndex={-1} hidden={whyAway !== undefined}>
        <Contact {...contact} />
        {/* A page begins anew when rights change, so that it drops the messages that it holds. */}
        <Page key={`${node.rights} ${name}`} name={name} params={params} mode={node.mode} />
      </main>
      {action && (
        <ChangeDialog
          action={action}
          inDoubt={inDoubt}
          onClose={() => setAction(undefined)}
          tell={setToast}
        />
      )}
      {isJumping && <JumpDialog onClose={() => setJumping(false)} />}
      <output class="toast">{toast}</output>
    </BeginAction.Provider>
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
