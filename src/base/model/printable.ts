/**
 * Control characters, line separators, and all that change the direction of the text around them.
 */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/**
 * Escapes untrusted text for a terminal or a page: such characters appear as `\u001b`. JSON on one
 * line keeps its meaning.
 */
export const printable = (text: string): string =>
  text.replace(UNPRINTABLE, (character) => {
    const code = character.charCodeAt(0).toString(16).padStart(4, '0');
    return `\\u${code}`;
  });

/** Like `printable`, but keeps the lines. They are indented, so that none passes for other output. */
export const printableBlock = (text: string): string =>
  text
    .trimEnd()
    .split(/\r?\n/)
    .map((line) => `  ${printable(line.replaceAll('\t', '    '))}`)
    .join('\n');
