/** False on Bun and Deno, which only imitate Node's modules. */
export const IS_NODE: boolean = !('bun' in process.versions || 'deno' in process.versions);
