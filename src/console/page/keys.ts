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
    if (at < 0) return;
    event.preventDefault();
    stops[at + step]?.focus();
  }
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
