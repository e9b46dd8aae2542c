import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { toErrorMessage } from '../../../base/rpc/error-message.ts';
import type { ItemResult } from '../../../base/rpc/generated/varve/v1/access.ts';

/** As long as a group id may be. */
const MAX_TEXT = 1_024;

export function checkText(what: string, text: string): Refusal | null {
  if (text !== '' && text.length <= MAX_TEXT && !/[\p{Cc}\p{Cs}]/u.test(text)) return null;
  const detail = `${what} ${JSON.stringify(text.slice(0, 100))} must have 1 to ${MAX_TEXT} characters, and no control character`;
  return refuse('INVALID_REQUEST', detail);
}

export const resultOf = (refusal: Refusal | null): ItemResult =>
  refusal === null ? {} : { error: toErrorMessage(refusal.error, refusal.detail) };
