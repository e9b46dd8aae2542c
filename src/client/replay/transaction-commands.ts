/** Where a comment, a literal or a quoted name begins. Within a name, `$` and `e'` begin none. */
const OPENER = /--|\/\*|['"]|(?<![\w$\x80-\uffff])(?:[eE]'|\$(?!\d)[\w\x80-\uffff]*\$)/g;
/** The `END` of such a body of a function ends no transaction. */
const ATOMIC_BODY = /\bbegin\s+atomic\b(?:.*?;)??\s*end\b/gis;
/** `ROLLBACK TO` a savepoint stays within the transaction. */
const COMMAND =
  /(?:^|;)\s*(begin|start|commit|end|abort|prepare\s+transaction|rollback(?!\s+(\w+\s+)?to\b))\b/i;

/**
 * The first statement of a script for PostgreSQL that begins or ends a transaction. Only the
 * script's own statements count: within a transaction, PostgreSQL lets no procedure end it.
 */
export const transactionCommandIn = (script: string): string | undefined =>
  COMMAND.exec(codeOf(script).replace(ATOMIC_BODY, ' '))?.[1];

/** The script with a blank for each comment, literal and quoted name. */
function codeOf(script: string): string {
  let code = '';
  for (let at = 0; ;) {
    const opener = find(OPENER, script, at);
    if (opener === null) return code + script.slice(at);
    code += `${script.slice(at, opener.index)} `;
    at = endOf(opener[0], script, opener.index + opener[0].length);
  }
}

/** Where the code goes on. PostgreSQL runs nothing of a script that leaves a literal open. */
function endOf(opener: string, script: string, from: number): number {
  const marks = marksOf(opener);
  if (marks === undefined) {
    const at = script.indexOf(opener, from);
    return at < 0 ? script.length : at + opener.length;
  }
  let at = from;
  for (let depth = 1; depth > 0; at = marks.lastIndex) {
    const mark = find(marks, script, at);
    if (mark === null) return script.length;
    if (mark[0] === '/*') depth++;
    else if (mark[1] !== undefined) depth--;
  }
  return at;
}

/** What matters after an opener that does not simply come again. The group has what closes it. */
function marksOf(opener: string): RegExp | undefined {
  if (opener === '--') return /([\n\r])/g;
  if (opener === '/*') return /\/\*|(\*\/)/g;
  return opener.toLowerCase() === "e'" ? /\\.|''|(')/gs : undefined;
}

function find(pattern: RegExp, script: string, from: number): RegExpExecArray | null {
  pattern.lastIndex = from;
  return pattern.exec(script);
}
