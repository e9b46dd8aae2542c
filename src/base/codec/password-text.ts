/** The password in a file's text, without the blank lines around it. Its own spaces stay. */
export function passwordIn(text: string): string {
  const lines = text.split('\n');
  const isFilled = (line: string): boolean => line.trim() !== '';
  // A password may consist of spaces.
  const first = Math.max(0, lines.findIndex(isFilled));
  const last = Math.max(0, lines.findLastIndex(isFilled));
  return lines
    .slice(first, last + 1)
    .join('\n')
    .replace(/\r$/, '');
}
