import { type Command, Option } from 'commander';
import { addConnection } from '../arguments/declare.ts';
import { addKeyValue, duration, someText } from '../arguments/option-values.ts';
import { withClient } from '../cluster/connection.ts';
import type { CommandContext } from '../command-context.ts';

const HELP = `
It prints the result as the worker has written it, which is JSON by default, and nothing if there is none.
The exit code is 1 if the job has failed, and 5 after the time-out.

Example:
  varve queue request adders '{"a":1,"b":2}' --timeout 5s`;

/** @param explain turns an error about the queue of this name into that of a command */
export function addRequest(
  noun: Command,
  context: CommandContext,
  explain: (name: string) => (cause: unknown) => never,
): void {
  const command = noun
    .command('request')
    .description('send a job, wait for a worker, and print the result')
    .argument('<NAME>')
    .argument('<VALUE>')
    .option('--topic <TOPIC>', 'where the job goes, if the queue has several topics', someText)
    .option('--key <KEY>', 'the key of the job')
    .option('--header <NAME=VALUE>', 'a header of the job; may be repeated', addKeyValue)
    .addOption(
      new Option('--timeout <T>', 'how long to wait').argParser(duration).default(30_000, '30s'),
    )
    .option('--no-expire', 'let workers begin the job after the time-out, too')
    .addHelpText('after', HELP);
  addConnection(command).action((name, value, options) =>
    withClient(context, options, async (client) => {
      const { topic, key = null, header: headers = {}, timeout: timeoutMs, expire } = options;
      const job = { ...(topic === undefined ? {} : { topic }), key, value, headers };
      const result = await client
        .requester(name, { result: 'bytes' })
        .request(job, { timeoutMs, expires: expire, signal: context.signal });
      if (result !== null) await context.output.write(Buffer.concat([result, Buffer.from('\n')]));
    }).catch(explain(name)),
  );
}
