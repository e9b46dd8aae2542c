import type { Pool } from 'pg';
import { type Client, postgresStore } from 'varve/client';
import { ProductEvent, STORE } from './product.ts';

const CLEAR = `
  CREATE TABLE IF NOT EXISTS ledger (
    product text, account text, cents bigint NOT NULL, PRIMARY KEY (product, account));
  DELETE FROM ledger`;
const BOOK = `
  INSERT INTO ledger VALUES ($1, $2, $3)
  ON CONFLICT (product, account) DO UPDATE SET cents = ledger.cents + excluded.cents`;
const BALANCES =
  'SELECT account, sum(cents) AS cents FROM ledger GROUP BY account ORDER BY account';

/** Double-entry accounts in PostgreSQL, which add up to zero. One process writes, and all read. */
export function openLedger(client: Client, pool: Pool) {
  const projection = client.databaseProjection(STORE, {
    name: 'ledger',
    store: postgresStore(pool),
    key: 'string',
    value: ProductEvent,
    clear: (tx) => tx.query(CLEAR),
    async write(records, tx) {
      for (const { key, value } of records) {
        if (value === null) await tx.query('DELETE FROM ledger WHERE product = $1', [key]);
        else if (value.type === 'sold') await tx.query(BOOK, [key, 'sales', -value.cents]);
        else if (value.type === 'paid') await tx.query(BOOK, [key, 'cash', value.cents]);
      }
    },
  });

  async function balances(): Promise<Record<string, number>> {
    const { rows } = await pool.query(BALANCES);
    return Object.fromEntries(rows.map(({ account, cents }) => [account, Number(cents)]));
  }

  return { projection, balances };
}
