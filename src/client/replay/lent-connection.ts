import type { PostgresConnection } from '../api/projection.ts';
import { argumentError } from '../errors.ts';
import { isPromise } from '../is-promise.ts';
import { transactionCommandIn } from './transaction-commands.ts';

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
  let refusal: Error | undefined;
  const onResponse = (): void => void running--;

  const query: PostgresConnection['query'] = (...args) => {
    if (isOver)
      return Promise.reject(argumentError('`tx` was used after its transaction; await each query'));
    const command = transactionCommandIn(String(Object(args[0]).text ?? args[0]));
    if (command !== undefined) {
      refusal = argumentError(
        `\`tx\` is a transaction already, so it refuses ${command}; leave that out, or use a SAVEPOINT`,
      );
      return Promise.reject(refusal);
    }
    const response = connection.query(...args);
    // A cursor or a stream is not a promise.
    if (isPromise(response)) {
      running++;
      response.then(onResponse, onResponse);
    }
    return response;
  };

  const get = (target: Connection, key: PropertyKey): unknown =>
    key === 'query' ? query : Reflect.get(target, key);
  try {
    await work(new Proxy(connection, { get }));
  } finally {
    isOver = true;
  }
  // If `work` has swallowed it, the checkpoint would pass rows that are missing.
  if (refusal !== undefined) throw refusal;
  if (running > 0)
    throw argumentError('`write` or `clear` has returned while a query runs; await each query');
}
