/** Parsing a larger value would hold up the broker's event loop. */
const VALUE_BYTES_MAX = 1024 * 1024;

/**
 * The test for `PATH=VALUE`, such as `items.0.sku=A-1`. VALUE matches a string with that text, and
 * a number, `true`, `false` or `null` that is written so. In quotes it matches only a string.
 */
export function fieldMatcher(condition: string): (value: Buffer) => boolean {
  const at = condition.indexOf('=');
  const path = condition.slice(0, at).trim().split('.');
  const text = condition.slice(at + 1).trim();
  const literal = parsed(text);
  // Long ids differ only in digits that a number of JavaScript drops.
  const digitsOf = /^-?\d{16,}$/.test(text) ? keepDigits : undefined;
  return (value) => {
    if (value.length > VALUE_BYTES_MAX) return false;
    const found = path.reduce(fieldOf, parsed(value.toString(), digitsOf));
    return found === text || (found !== undefined && found === literal && digitsOf === undefined);
  };
}

const fieldOf = (json: unknown, name: string): unknown =>
  typeof json === 'object' && json !== null && Object.hasOwn(json, name)
    ? Reflect.get(json, name)
    : undefined;

const keepDigits = (_: string, value: unknown, context?: { readonly source: string }): unknown =>
  typeof value === 'number' ? context?.source : value;

/** Undefined if it is not JSON. */
function parsed(text: string, reviver?: typeof keepDigits): unknown {
  try {
    return JSON.parse(text, reviver);
  } catch {
    return undefined;
  }
}
