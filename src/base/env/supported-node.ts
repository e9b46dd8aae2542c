/**
 * The entries of the package import this first: an older Node would fail later, with an error that
 * hides the reason.
 */
if (Number.parseInt(process.versions.node, 10) < 26) {
  throw new Error(`varve needs Node.js 26 or later, this is ${process.versions.node}`);
}
