/**
 * The entries of the package import this first: an older Node would fail later, with an error that
 * hides the reason.
 */
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
if (major < 22 || (major === 22 && minor < 19)) {
  throw new Error(`varve needs Node.js 22.19 or later, this is ${process.versions.node}`);
}
