import { type Refusal, refuse } from './refusal.ts';

const HOW = '. To do it anyway, pass `force: true` (--yes)';

/** Refuses a change that would lose something as a side effect, until its caller confirms it. */
export const unconfirmed = (loss: string): Refusal => refuse('POLICY_VIOLATION', loss + HOW);

/** What would be lost, if this is the message of such a refusal. */
export const lossIn = (message: string): string | undefined =>
  message.includes(HOW)
    ? message.slice(0, message.indexOf(HOW)).replace(/^topic \S+: /, '')
    : undefined;
