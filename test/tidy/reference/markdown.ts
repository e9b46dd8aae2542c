/** Texts by their paths under `src/manual/reference/`. */
export type Pages = [path: string, text: string][];

const NOTE = '<!-- `npm run api-report` writes this page from the source. -->';

export const page = (title: string, blocks: readonly string[]): string =>
  `${[`# ${title}`, NOTE, ...blocks].filter(Boolean).join('\n\n')}\n`;

/** Empty if there are no rows. */
export function table(head: readonly string[], rows: readonly string[][]): string {
  if (rows.length === 0) return '';
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => oneLine(cell).replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');
}

export const oneLine = (text: string): string => text.replace(/\s+/g, ' ').trim();

export const code = (text: string): string =>
  text.includes('`') ? `\`\` ${oneLine(text)} \`\`` : `\`${oneLine(text)}\``;

/** Keeps Markdown from reading plain text as HTML or emphasis. */
export const prose = (text: string): string =>
  text.replace(/`[^`]*`|[<*]|\b_/g, (found) => (found.length > 1 ? found : `\\${found}`));

export const link = (name: string, file: string): string =>
  `[${code(name)}](${file}#${name.toLowerCase()})`;
