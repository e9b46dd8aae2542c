/** A text with one character beyond Latin-1 takes two bytes for each in memory. */
export const ascii = {
  name: 'ascii',
  generateBundle(_, bundle) {
    for (const chunk of Object.values(bundle)) {
      if (chunk.type === 'chunk') chunk.code = escaped(chunk.code);
    }
  },
};

function escaped(code) {
  // Where an escape would mean something else.
  const odd = /\\[^\0-\x7f]|String\.raw/.exec(code);
  if (odd !== null) throw new Error(`cannot be written in ASCII: ${odd[0]}`);
  return code.replace(
    /[^\0-\x7f]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
