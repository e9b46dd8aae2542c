import { crc32 } from 'node:zlib';

/**
 * The state of an entity is a checksum of its events. So a lost, repeated or moved event changes
 * it.
 */
export const INITIAL = 0;

export const stateAfter = (state: number, event: string): number => crc32(event, state);

const ON = ' decided on ';

/** An event of a command carries the state that the command saw. */
export const decided = (name: string, state: number): string => `${name}${ON}${state}`;

/** A value without the state. The history knows a command by it, whichever decision is stored. */
export const nameIn = (value: string | null): string | null => value && value.split(ON)[0]!;

/** Undefined if no command has written the value. */
export function decisionIn(value: string | null): number | undefined {
  const state = value?.split(ON)[1];
  return state === undefined ? undefined : Number(state);
}
