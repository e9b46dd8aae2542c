/**
 * Puts `table` between the lines `<!-- NAME -->` and `<!-- /NAME -->` of `markdown`. Returns
 * `undefined` if these lines are missing.
 */
export function withTable(markdown: string, name: string, table: string): string | undefined {
  const mark = `<!-- ${name} -->`;
  const begin = markdown.indexOf(mark);
  const end = markdown.indexOf(`<!-- /${name} -->`, begin);
  if (begin < 0 || end < 0) return undefined;
  return `${markdown.slice(0, begin)}${mark}\n${table}\n${markdown.slice(end)}`;
}
