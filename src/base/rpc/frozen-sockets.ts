import type { Socket } from 'node:net';

/** How long a node that stops waits for a client that takes nothing of its responses. */
export const FROZEN_MS = 2_000;

/** Destroys a socket once nothing of what waits to be sent has left for that long. */
export function destroyWhenFrozen(socket: Socket): void {
  socket.setTimeout(FROZEN_MS).on('timeout', () => socket.writableLength > 0 && socket.destroy());
}
