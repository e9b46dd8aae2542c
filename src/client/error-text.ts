import type { RpcError } from '../rpc/transport.ts';

/**
 * How the client begins the message of a failed call: its name, its broker, and the last refusal
 * that it has retried.
 */
const CALL = /^\w+ at (?<broker>node \d+|\S+?)(?:, repeated after "(?<refusal>.*)")?: $/s;
/** Node's errors of a connection repeat the address that stands before them. */
const ADDRESS_TWICE = /(?<=(\S+:\d+)(?: \(| does not answer: )connect E[A-Z]+) \1\b/g;

/**
 * The message of an error for a user of commands or of the console, who knows nothing of the calls
 * behind them.
 */
export function errorText(error: unknown): string {
  let text = error instanceof Error ? error.message : String(error);
  // An error may quote its cause, such as the last failure before a timeout.
  for (let link = error; link instanceof Error; link = link.cause) {
    const plain = withoutCall(link);
    if (plain !== undefined) text = text.replace(link.message, () => plain);
  }
  return text.replace(ADDRESS_TWICE, '');
}

/**
 * Undefined unless the error is that of a call. Its cause is recognised by name, so that a command
 * need not load the client.
 */
function withoutCall({ message, cause }: Error): string | undefined {
  if (!(cause instanceof Error) || cause.name !== 'RpcError') return undefined;
  const call = CALL.exec(message.slice(0, -cause.message.length))?.groups;
  if (call === undefined) return undefined;
  if ((cause as RpcError).status.errorCode !== undefined) return cause.message;
  const broker = call['broker']!.replace(/^(?!node )/, 'the broker at ');
  return call['refusal'] ?? `${broker} does not answer: ${cause.message}`;
}
