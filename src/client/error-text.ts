import { partsOf } from '../base/model/error-parts.ts';

/** Node's errors of a connection end with its address. */
const CONNECT_ERROR = /(connect E[A-Z]+) (\S+:\d+)\b/g;

/**
 * The message of an error for a user of commands or of the console, who knows nothing of the calls
 * behind them.
 */
export function errorText(error: unknown): string {
  let text = error instanceof Error ? error.message : String(error);
  // An error may quote its cause, such as the last failure before a timeout.
  for (let link = error; link instanceof Error; link = link.cause) {
    const plain = partsOf(link)?.plain;
    if (plain !== undefined) text = text.replace(link.message, () => plain);
  }
  return text.replace(CONNECT_ERROR, (whole, code: string, address: string, at: number) =>
    text.slice(0, at).includes(address) ? code : whole,
  );
}
