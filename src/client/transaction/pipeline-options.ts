import type { Random } from '../../env/ports.ts';
import { type GroupConsumerOptions, groupOptionNames } from '../group/group-options.ts';
import type { RunOptions } from '../group/record-runner.ts';
import { milliseconds, onlyKnown, text } from '../options.ts';
import { type ProducerOptions, producerOptionNames } from '../producer/producer-options.ts';
import type { Serialization } from '../serializer.ts';
import type { TransactionalProducerOptions } from './transactor.ts';

export interface PipelineOptions<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
  OutK extends Serialization = K,
  OutV extends Serialization = V,
> extends Omit<GroupConsumerOptions<K, V>, 'commit' | 'commitIntervalMs' | 'isolation'>,
    RunOptions {
  /**
   * The pause between two transactions, in ms; 100 by default. Readers get the results about this
   * much later.
   */
  readonly commitEveryMs?: number;
  /**
   * How records are written. `key` and `value` are those of the input by default. The pipeline
   * stops reading while `bufferBytes` (16 MiB) wait for their commit. `deliveryTimeoutMs` is the
   * request timeout by default.
   */
  readonly output?: Omit<ProducerOptions<OutK, OutV>, 'acks' | 'idempotent'>;
  /**
   * By default the group, a hyphen and a random text. An id that outlives restarts aborts at once
   * what a crash has left open. Each running process needs its own.
   */
  readonly transactionalId?: string;
  /**
   * How long a crash may hold readers back, in ms; 10,000 by default. The time of handlers does not
   * count.
   */
  readonly transactionTimeoutMs?: number;
}

export type AnyPipelineOptions = PipelineOptions<Serialization, Serialization>;

/** The options of the three parts of a pipeline. Each part checks its own. */
export interface SplitOptions {
  readonly member: GroupConsumerOptions<Serialization, Serialization>;
  readonly run: RunOptions;
  readonly producer: TransactionalProducerOptions<Serialization, Serialization>;
}

/** Leaves room for the random part of a transactional id. */
const MAX_PREFIX_LENGTH = 1_000;

export function splitOptions(
  options: AnyPipelineOptions,
  defaults: { readonly requestTimeoutMs: number },
  random: Random,
): SplitOptions {
  const { commit: _, commitIntervalMs: __, isolation: ___, ...ofMember } = groupOptionNames;
  onlyKnown('a pipeline', options, {
    ...ofMember,
    concurrency: true,
    order: true,
    commitEveryMs: true,
    output: true,
    transactionalId: true,
    transactionTimeoutMs: true,
  });
  const { concurrency, order, commitEveryMs = 100, output = {}, ...rest } = options;
  const { transactionalId, transactionTimeoutMs = 10_000, ...member } = rest;
  const { acks: _acks, idempotent: _idempotent, ...ofOutput } = producerOptionNames;
  onlyKnown('the `output` of a pipeline', output, ofOutput);
  const prefix = text('group', member.group).slice(0, MAX_PREFIX_LENGTH);
  return {
    member: {
      ...member,
      commitIntervalMs: milliseconds('commitEveryMs', commitEveryMs, 1),
      isolation: 'read_committed',
    },
    run: {
      ...(concurrency !== undefined && { concurrency }),
      ...(order !== undefined && { order }),
    },
    producer: {
      ...output,
      key: output.key ?? member.key ?? 'bytes',
      value: output.value ?? member.value ?? 'bytes',
      bufferBytes: output.bufferBytes ?? 16 * 1024 * 1024,
      deliveryTimeoutMs:
        output.deliveryTimeoutMs ?? member.requestTimeoutMs ?? defaults.requestTimeoutMs,
      transactionalId:
        transactionalId ?? `${prefix}-${Buffer.from(random.bytes(8)).toString('hex')}`,
      transactionTimeoutMs,
    },
  };
}
