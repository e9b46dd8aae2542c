import type { PostgresConnection } from '../api/projection.ts';
import { argumentError } from '../errors.ts';
import { isPromise } from '../is-promise.ts';

/** `ROLLBACK TO` a savepoint stays within the transaction. */
const BEGINS_OR_ENDS = /^\s*(begin|start|commit|end|abort|rollback(?!\s+(\w+\s+)?to\b))\b/i;

/**
 * Gives `work` a connection whose queries stay within the open transaction. PostgreSQL would commit
 * a later one by itself, without the checkpoint. Such a query comes from a branch of `Promise.all`
 * after another has failed, for example.
 */
export async function lend<Connection extends PostgresConnection>(
  connection: Connection,
  work: (tx: Connection) => Promise<void>,
): Promise<void> {
  let isOver = false;
  let running = 0;
  const onAnswer = (): void => void running--;

  const query: PostgresConnection['query'] = (...args) => {
    if (isOver) return refuse('`tx` was used after its transaction; await each query');
    const [, command] = BEGINS_OR_ENDS.exec(Object(args[0]).text ?? args[0]) ?? [];
    if (command !== undefined)
      return refuse(
        `\`tx\` is a transaction already, so it refuses ${command}; leave that out, or use a SAVEPOINT`,
      );
    const answer = connection.query(...args);
    // A cursor or a stream is no promise.
    if (isPromise(answer)) {
      running++;
      answer.then(onAnswer, onAnswer);
    }
    return answer;
  };

  const get = (target: Connection, key: PropertyKey): unknown =>
    key === 'query' ? query : Reflect.get(target, key);
  try {
    await work(new Proxy(connection, { get }));
  } finally {
    isOver = true;
  }
  if (running > 0)
    throw argumentError('`write` or `clear` has returned while a query runs; await each query');
}

const refuse = (message: string): Promise<never> => Promise.reject(argumentError(message));
