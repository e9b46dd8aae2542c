import { type Context, createContext, type VNode } from 'preact';
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Cells, Output, Preview } from '../api.ts';
import { Dialog, Notice, valuesOf, Warnings } from './components.tsx';
import { call, refreshViews, Unanswered } from './data.tsx';
import { count } from './format.ts';
import type { Action } from './forms.tsx';
import type { Params } from './route.ts';
import { type Column, Table } from './table.tsx';

const LONG_CELL = 30;

type Begin = ((action: Action) => void) | undefined;

/** Opens the dialog of an action. A read-only console has none, and shows no actions. */
export const BeginAction: Context<Begin> = createContext<Begin>(undefined);

export function ActionButton({
  action,
  kind = 'primary',
}: {
  action: Action;
  kind?: 'primary' | '';
}): VNode | undefined {
  const begin = useContext(BeginAction);
  return (
    begin && (
      <button type="button" class={kind} onClick={() => begin(action)}>
        {action.label}
      </button>
    )
  );
}

export function ActionMenu({
  of,
  actions,
}: {
  of: string;
  actions: readonly (Action | false)[];
}): VNode | false | undefined {
  const begin = useContext(BeginAction);
  const id = useId();
  const menu = useRef<HTMLDivElement>(null);
  const place = (button: HTMLElement): void => {
    const { top, right, bottom } = button.getBoundingClientRect();
    const { clientWidth, clientHeight } = document.documentElement;
    const isLow = bottom > clientHeight * 0.7;
    const [above, below] = isLow ? ['auto', `${clientHeight - top}px`] : [`${bottom}px`, 'auto'];
    menu.current!.style.inset = `${above} ${clientWidth - right}px ${below} auto`;
  };
  const choose = (action: Action): void => {
    menu.current!.hidePopover();
    begin!(action);
  };
  return (
    begin &&
    actions.some(Boolean) && (
      <>
        <button
          type="button"
          class="more"
          aria-label={`Actions for ${of}`}
          popovertarget={id}
          onClick={(event) => place(event.currentTarget)}
        >
          ···
        </button>
        <div ref={menu} id={id} popover="auto">
          {actions.map(
            (action) =>
              action && (
                <button key={action.label} type="button" onClick={() => choose(action)}>
                  {action.label}
                </button>
              ),
          )}
        </div>
      </>
    )
  );
}

export const menuColumn = <Row,>(
  of: (row: Row) => string,
  actions: (row: Row) => readonly (Action | false)[],
): Column<Row> => ({
  name: 'Actions',
  kind: 'menu',
  cell: (row) => <ActionMenu of={of(row)} actions={actions(row)} />,
});

interface ChangeProps {
  readonly action: Action;
  /**
   * The previews whose confirmation got no response, by their change and input. The same input gets
   * that preview again, as a new one could make the change twice.
   */
  readonly inDoubt: Map<string, Output<'preview'>>;
  onClose(): void;
  /** Tells the outcome outside the dialog. */
  tell(text: string): void;
}

/** Every change takes the same steps: its form, the node's preview, the confirmation. */
export function ChangeDialog({ action, inDoubt, onClose, tell }: ChangeProps): VNode {
  const form = useRef<HTMLFormElement>(null);
  const [values, setValues] = useState<Params>({});
  const [preview, setPreview] = useState<Output<'preview'> & { key: string }>();
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState('');

  async function advance(): Promise<void> {
    const entered = valuesOf(form.current!);
    setBusy(true);
    setError('');
    try {
      if (preview === undefined) {
        const asked = { change: action.change, input: action.input(entered) };
        const key = JSON.stringify(asked);
        setPreview({ ...(inDoubt.get(key) ?? (await call('preview', asked))), key });
        setValues(entered);
        return;
      }
      inDoubt.set(preview.key, preview);
      tell((await call('confirm', { token: preview.token })).done);
      inDoubt.delete(preview.key);
      // The operator may have closed the dialog meanwhile, and gone elsewhere.
      if (form.current !== null) {
        onClose();
        action.after?.(entered);
      }
      refreshViews();
    } catch (failure) {
      const { message } = failure as Error;
      const isOpen = preview !== undefined && failure instanceof Unanswered;
      if (form.current === null)
        tell(`${action.label} ${isOpen ? 'may or may not be done' : 'failed'}: ${message}`);
      setError(message);
      if (isOpen) return;
      if (preview !== undefined) inDoubt.delete(preview.key);
      setPreview(undefined);
    } finally {
      setBusy(false);
    }
  }

  useLayoutEffect(() => {
    if (action.form === undefined) void advance();
  }, []);
  // The focus avoids Confirm, so that a second Enter does not skip the preview.
  useLayoutEffect(
    () => form.current!.querySelector<HTMLElement>('[name=typed], .back')?.focus(),
    [preview],
  );

  const isBlocked = isBusy || (preview !== undefined && preview.typed !== values['typed']);
  const canGoBack = preview !== undefined && action.form !== undefined;
  return (
    <Dialog title={action.label} onClose={onClose}>
      <form
        ref={form}
        onInput={(event) => setValues(valuesOf(event.currentTarget))}
        onSubmit={(event) => {
          event.preventDefault();
          if (!isBlocked) void advance();
        }}
      >
        <fieldset hidden={preview !== undefined || action.form === undefined}>
          {action.form?.(values)}
        </fieldset>
        {preview && <Effects {...preview} />}
        {error && <Notice tone="bad">{error}</Notice>}
        {preview && !isBusy && inDoubt.has(preview.key) && (
          <Notice tone="warn">
            You have confirmed this, and it is not known whether it was done. Confirm again to find
            out: it will not be done twice.
          </Notice>
        )}
        <footer>
          <button
            type="button"
            class={preview && 'back'}
            disabled={isBusy && preview !== undefined}
            onClick={canGoBack ? () => setPreview(undefined) : onClose}
          >
            {canGoBack ? 'Back' : 'Cancel'}
          </button>
          <button
            type="submit"
            class={preview?.typed ? 'danger' : 'primary'}
            disabled={isBlocked}
            // A double click on Review must not confirm.
            onClick={(event) => event.detail > 1 && event.preventDefault()}
          >
            {preview ? 'Confirm' : 'Review'}
          </button>
        </footer>
      </form>
    </Dialog>
  );
}

function Grid({ cells: [head = [], ...rows] = [] }: { cells: Cells | undefined }): VNode | false {
  const columns = head.map(
    (name, at): Column<typeof head> => ({
      name: `${name}`,
      // An error or a filter would push the other columns out of sight.
      kind: rows.some((row) => `${row[at]}`.length > LONG_CELL) ? 'name' : '',
      cell: ({ [at]: value }) => (typeof value === 'number' ? count(value) : value),
    }),
  );
  return (
    rows.length > 0 && (
      <div class="card">
        <Table rows={rows} columns={columns} id={(row) => row.join()} pageSize={8} />
      </div>
    )
  );
}

function Effects({ summary, warnings = [], table, details, typed }: Preview): VNode {
  return (
    <>
      <p>{summary}</p>
      <Warnings of={warnings} />
      <Grid cells={table} />
      <Grid cells={details} />
      {typed !== undefined && (
        <label>
          <span>
            Type <b>{typed}</b> to confirm
          </span>
          <input name="typed" autocomplete="off" autocapitalize="off" />
        </label>
      )}
    </>
  );
}
