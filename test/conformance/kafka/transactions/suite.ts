import type { Suite } from '../../check.ts';
import type { Client } from '../client.ts';
import { CLIENTS } from '../clients.ts';
import { sceneOf } from '../cluster/group-checks.ts';
import { UnsupportedCommand } from '../groups/group-program.ts';
import { transactions } from '../groups/transaction-story.ts';
import { javaTools } from '../java-clients.ts';
import { copiesOnce } from './copier.ts';
import { frameworkChecks } from './frameworks/checks.ts';
import { TransactionScene } from './scene.ts';
import { decoderReads, toolAbortsHanging, toolShowsAndEnds, wideCommits } from './tool-checks.ts';

/** What the table of the clients shows on one broker. */
const story = (client: Client) => async (prepared: TransactionScene) => {
  using scene = await sceneOf(prepared, client, `${client.id}-transactions`);
  await transactions(scene, (feature, body) =>
    body().catch((cause: Error) => {
      if (!(cause instanceof UnsupportedCommand))
        throw new Error(`${feature}: ${cause.message}`, { cause });
    }),
  );
};

const COPIER =
  'TransactionalMessageCopier copies each record once, while it and its coordinator are killed';
const TOOL = 'kafka-transactions lists, describes and terminates a transaction';

export const transactionSuite: Suite<TransactionScene> = {
  name: 'transactions at one broker',
  prepare: () => TransactionScene.start([1]),
  checks: {
    [TOOL]: toolShowsAndEnds,
    'kafka-transactions finds a hanging transaction, and aborts it': toolAbortsHanging,
    "Kafka's decoder reads __transaction_state": decoderReads,
  },
};

export const transactionClusterSuite: Suite<TransactionScene> = {
  name: 'transactions at a cluster',
  prepare: () => TransactionScene.start([1, 2, 3]),
  checks: {
    [COPIER]: copiesOnce,
    ...Object.fromEntries(
      CLIENTS.filter((client) => client !== javaTools).map((client) => [
        `${client.name} commits, aborts and is fenced`,
        story(client),
      ]),
    ),
    'a transaction over 60 partitions commits': wideCommits,
    [TOOL]: toolShowsAndEnds,
    ...frameworkChecks,
  },
};

export const frameworkSuite: Suite<TransactionScene> = {
  name: 'frameworks at one broker',
  prepare: () => TransactionScene.start([1]),
  checks: { [COPIER]: copiesOnce, ...frameworkChecks },
};
