const STEPS: Readonly<Record<string, number>> = { ArrowDown: 1, ArrowUp: -1 };

/** The keys that work on every page. */
export function handleKey(event: KeyboardEvent, jump: () => void): void {
  const target = event.target as HTMLElement;
  const step = STEPS[event.key];
  if (event.key === 'k' && (event.ctrlKey || event.metaKey)) {
    event.preventDefault();
    jump();
  } else if (event.key === '/' && !target.matches('input, textarea, select, dialog *')) {
    event.preventDefault();
    const field = document.querySelector<HTMLElement>('[type=search]');
    if (field === null) jump();
    else field.focus();
  } else if (step !== undefined) {
    const stops = stopsAround(target);
    const at = stops.indexOf(target);
    const next = at < 0 ? firstRowFrom(target) : stops[at + step];
    if (at >= 0 || next) event.preventDefault();
    next?.focus();
  }
}

/** Where the arrow keys begin, unless the focus is on something that uses them itself. */
function firstRowFrom(target: HTMLElement): HTMLElement | null {
  if (target.matches('input, textarea, select, dialog, dialog *')) return null;
  const scope = target.closest('.card') ?? document.querySelector('main')!;
  return scope.querySelector('tbody tr :is(a, button, input)');
}

/** What the arrow keys walk through: an open menu, or a search field and the rows below it. */
function stopsAround(target: HTMLElement): HTMLElement[] {
  const menu = document.querySelector(':popover-open');
  if (menu !== null)
    return [menu.previousElementSibling as HTMLElement, ...menu.querySelectorAll('button')];
  const found = target
    .closest('.card, .jump')
    ?.querySelectorAll<HTMLElement>('[type=search], .jump input, li, tbody tr');
  return [...(found ?? [])].flatMap((each) =>
    each.matches('input') ? each : (each.querySelector<HTMLElement>('a, button, input') ?? []),
  );
}
