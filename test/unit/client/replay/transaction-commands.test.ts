import { expect, test } from 'vitest';
import { transactionCommandIn } from '../../../../src/client/replay/transaction-commands.ts';

const FUNCTION = 'CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT CASE WHEN a THEN 1 END; END';

test.each([
  ['-- books it\nBEGIN; SELECT 1', 'BEGIN'],
  ["/* it's /* nested */ */ commit", 'commit'],
  ['SELECT 1;ROLLBACK AND CHAIN', 'ROLLBACK'],
  ["SELECT '--', '\\'; END", 'END'],
  ["SELECT E'\\'', E'''\\\\'; ABORT", 'ABORT'],
  ["SELECT date'\\'; ABORT", 'ABORT'],
  ['SELECT a$b$, $1, "\'"; COMMIT; SELECT c$b$', 'COMMIT'],
  ["SELECT $a$ $$ ' $a$; PREPARE TRANSACTION 'x'", 'PREPARE TRANSACTION'],
  [`${FUNCTION}; END`, 'END'],
  ['CREATE PROCEDURE p() BEGIN ATOMIC END; END', 'END'],
])('%j begins or ends a transaction', (script, command) => {
  expect(transactionCommandIn(script)).toBe(command);
});

test.each([
  'SAVEPOINT s; ROLLBACK /* only */ TO s; ROLLBACK WORK TO s',
  "SELECT 'it''s; COMMIT', E'\\'; COMMIT', E'''\\'; COMMIT', \"; COMMIT\"",
  'SELECT 1 -- ; COMMIT',
  'SELECT 1 /* /* */ ; COMMIT */',
  'DO $$ BEGIN PERFORM 1; END $$',
  'DO $é$ BEGIN PERFORM $$a$$; END $é$',
  'PREPARE p AS SELECT commit FROM starts',
  FUNCTION,
])('%j stays within its transaction', (script) => {
  expect(transactionCommandIn(script)).toBeUndefined();
});
