/** The most UTF-8 of a stack trace that is sent or stored. */
export const MAX_STACK_BYTES = 4096;
const MAX_ERRORS = 4;
const MAX_HEADING_LENGTH = 300;
const GAP = '\n…\n';

/**
 * The stack traces of an error and of its causes. Empty if none of them has one. Never throws,
 * whatever an application has thrown.
 */
export function stackTraceOf(thrown: unknown): string {
  try {
    const chain = new Set([thrown]);
    for (const each of chain) {
      const { cause, errors } = Object(each) as AggregateError;
      for (const next of [cause, ...(Array.isArray(errors) ? errors.slice(0, MAX_ERRORS) : [])])
        if (next !== undefined && chain.size < MAX_ERRORS) chain.add(next);
    }
    const stacks = [...chain].map((each) => Object(each).stack).filter(isText);
    // Each gets an equal share, so that a deep stack does not push out its cause.
    const share = Math.floor(MAX_STACK_BYTES / stacks.length) - 1;
    return stacks
      .map((stack, at) => boundedStack(`${at > 0 ? 'Caused by: ' : ''}${shortened(stack)}`, share))
      .join('\n');
  } catch {
    return '';
  }
}

/** Cuts out the middle: JavaScript and Go name the failing line first, and Python last. */
export function boundedStack(stack: string, maxBytes: number = MAX_STACK_BYTES): string {
  if (Buffer.byteLength(stack) <= maxBytes) return stack.toWellFormed();
  const half = Math.floor((maxBytes - Buffer.byteLength(GAP)) / 2);
  const start = Buffer.from(stack.slice(0, half)).subarray(0, half).toString();
  const end = Buffer.from(stack.slice(-half)).subarray(-half).toString();
  // A cut may split a character.
  return start.replace(/\uFFFD$/, '') + GAP + end.replace(/^\uFFFD+/, '');
}

/** A message that quotes a whole response must not push out the frames. */
function shortened(stack: string): string {
  const frames = stack.indexOf('\n    at ');
  if (frames <= MAX_HEADING_LENGTH) return stack;
  return `${stack.slice(0, MAX_HEADING_LENGTH)}…${stack.slice(frames)}`;
}

const isText = (value: unknown): value is string => typeof value === 'string';
