import { fileURLToPath } from 'node:url';

/** The folder of the `.proto` files. The build adapts the path to the installed package. */
export const protoDirectory = (): string =>
  fileURLToPath(new URL('../../../proto', import.meta.url));
