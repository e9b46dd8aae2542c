/**
 * From one node of a machine to the next. The default ports end in different digits, so those of
 * two nodes never collide.
 */
export const PORT_STEP = 10;

export const MAX_PORT = 65_535;

/** Port 0, which picks a free one, does not match. */
const PORT = /(?<=:)0*[1-9]\d*(?=\s*(?:,|$))/g;

/** The fixed ports of a list of listeners. */
export const portsOf = (listeners: string): number[] => (listeners.match(PORT) ?? []).map(Number);

export const withPortsRaised = (listeners: string, by: number): string =>
  listeners.replace(PORT, (port) => `${Number(port) + by}`);
