import { printable } from '../../base/model/printable.ts';

const GAP = '  ';

/**
 * Rows under a header in columns without lines, so that `awk` and people can read them; numbers
 * stand to the right. Ends with a line feed.
 */
export function formatColumns(
  header: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  const isNumeric = header.map((_, column) => {
    // A dash stands for a number that is not known.
    const cells = rows.map((row) => row[column]).filter((cell) => cell !== '-');
    return cells.length > 0 && cells.every((cell) => typeof cell === 'number');
  });
  const lines = [header, ...rows].map((cells) => cells.map((cell) => printable(String(cell))));
  const widths = header.map((_, column) =>
    lines.reduce((width, line) => Math.max(width, line[column]!.length), 0),
  );
  const pad = (cell: string, column: number): string =>
    isNumeric[column] ? cell.padStart(widths[column]!) : cell.padEnd(widths[column]!);
  return lines.map((line) => `${line.map(pad).join(GAP).trimEnd()}\n`).join('');
}
