import { createRequire } from 'node:module';
import type { RE2JS } from 're2js';

/** A regular expression cannot be used; the message says why. */
export class ExpressionError extends Error {
  override readonly name = 'ExpressionError';
}

const MAX_LENGTH = 1000;
/** Bounds both the time to prepare an expression and the time for each character of a text. */
const MAX_STEPS = 2000;

let engine: typeof RE2JS | undefined;

/**
 * Prepares a regular expression from outside the program, in the syntax of RE2. The result says
 * whether all of a text matches. Its time grows with the length of the text and nothing else, as
 * the engine never goes back.
 *
 * @throws ExpressionError
 */
export function linearExpression(expression: string): (text: string) => boolean {
  const compiled = compile(expression);
  return (text) => compiled.testExact(text);
}

/** Like `linearExpression`. The result gives the whole text and the groups of a match. */
export function linearGroups(expression: string): (text: string) => string[] | undefined {
  const compiled = compile(expression);
  return (text) => {
    const matcher = compiled.matcher(text);
    if (!matcher.matches()) return undefined;
    return Array.from({ length: matcher.groupCount() + 1 }, (_, at) => matcher.group(at) ?? '');
  };
}

function compile(expression: string): RE2JS {
  if (expression.length > MAX_LENGTH) {
    throw new ExpressionError(
      `it has ${expression.length} characters, and at most ${MAX_LENGTH} are allowed`,
    );
  }
  if (stepsOf(expression) > MAX_STEPS) {
    throw new ExpressionError(
      `with all repetitions written out it has more than ${MAX_STEPS} parts; use + or * for long ones`,
    );
  }
  // Loaded at the first use, as most processes never need it.
  engine ??= (createRequire(import.meta.url)('re2js') as { RE2JS: typeof RE2JS }).RE2JS;
  try {
    return engine.compile(expression);
  } catch (cause) {
    throw new ExpressionError(cause instanceof Error ? cause.message : String(cause), { cause });
  }
}

/** A quotation, an escape, a class of characters, a repetition, a parenthesis or a character. */
const PART =
  /\\Q.*?(?:\\E|$)|\\.|\[\^?\]?(?:\\.|[^\]\\])*\]|\{(?<least>\d+)(?:,(?<most>\d*))?\}|./gsu;

/**
 * An upper estimate of how many parts an expression has when its counted repetitions are expanded.
 * The engine would expand them before it could report the size.
 */
function stepsOf(expression: string): number {
  const outer: number[] = [];
  let steps = 0;
  let last = 0;
  for (const { 0: part, groups } of expression.matchAll(PART)) {
    if (groups?.['least'] !== undefined) {
      const times = Math.max(Number(groups['least']), Number(groups['most'] ?? 0), 1);
      steps += last * (times - 1);
      last *= times;
    } else if (part === '(') {
      outer.push(steps);
      steps = 0;
    } else if (part === ')') {
      last = steps + 2;
      steps = last + (outer.pop() ?? 0);
    } else {
      last = part.startsWith('\\Q') ? part.length : 1;
      steps += last;
    }
  }
  return outer.reduce((sum, each) => sum + each, steps);
}
