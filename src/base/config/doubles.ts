/**
 * The decimal forms of Java's `Double.parseDouble`, which Kafka uses: `.5`, `1.`, `1.0E-4`, `0.5d`.
 */
const double = /^([+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?)[dDfF]?$/;

/** Returns `undefined` if `text` is not a number. */
export function parseDouble(text: string): number | undefined {
  const digits = double.exec(text)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Formats a number from 0 to 1 as Java's `Double.toString` does: `1.0`, `0.5`, `1.0E-4`. */
export function formatAsJava(value: number): string {
  const isPlain = value === 0 || value >= 0.001;
  const [digits, exponent] = (isPlain ? `${value}` : value.toExponential()).split('e') as [
    string,
    string?,
  ];
  return `${digits.includes('.') ? digits : `${digits}.0`}${isPlain ? '' : `E${exponent}`}`;
}
