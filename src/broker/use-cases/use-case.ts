import type { Caller } from '../../model/caller.ts';
import type { BrokerServices } from '../broker-services.ts';
import { denial, type Right, type RightById } from './rights.ts';

/** What a use case works with, and who asks for it. */
export interface Context extends BrokerServices {
  readonly caller: Caller;
}

/** One thing that a client can ask of a broker. */
export interface UseCase<Args extends readonly unknown[], Result> {
  /** The rights that the caller must have. `run` does not begin without all of them. */
  needs(...args: Args): readonly (Right | RightById)[];
  /** For a list: the right without which an item is left out. */
  shows?(item: Awaited<Result> extends readonly (infer Item)[] ? Item : never): Right;
  run(context: Context, ...args: Args): Result;
}

/**
 * A use case for each method of `Api`. One that returns no promise says `isSync`, so that its denial is
 * thrown, while that of the others is a rejection.
 */
export type UseCaseTable<Api> = {
  readonly [name in keyof Api]: Api[name] extends (...args: infer Args) => infer Result
    ? UseCase<Args, Result> & (Result extends Promise<unknown> ? unknown : { isSync: true })
    : never;
};

type AnyUseCase = Omit<UseCase<unknown[], unknown>, 'shows'> & {
  readonly isSync?: true;
  shows?(item: unknown): Right;
};

/** The use cases of a table as one caller may use them. Nothing else calls `run`. */
export function authorized<Api>(table: UseCaseTable<Api>, context: Context): Api {
  const api: { [name: string]: unknown } = {};
  for (const name in table) {
    const useCase = table[name] as AnyUseCase;
    api[name] = (...args: unknown[]) => carryOut(useCase, context, args);
  }
  return api as Api;
}

function carryOut(
  { needs, shows, run, isSync }: AnyUseCase,
  context: Context,
  args: unknown[],
): unknown {
  const { authorizer, caller } = context;
  for (const needed of needs(...args)) {
    const right = 'topicId' in needed ? byName(needed, context) : needed;
    if (right === undefined || authorizer(caller, right)) continue;
    if (isSync) throw denial(caller, right);
    return Promise.reject(denial(caller, right));
  }
  const result = run(context, ...args);
  if (shows === undefined) return result;
  const shown = (items: unknown) =>
    (items as unknown[]).filter((item) => authorizer(caller, shows(item)));
  return isSync ? shown(result) : (result as Promise<unknown>).then(shown);
}

/** An unknown id needs no right: the use case answers that there is no such topic. */
function byName({ operation, topicId }: RightById, { replicas }: Context): Right | undefined {
  const name = replicas.image.topics.get(topicId)?.name;
  return name === undefined ? undefined : { operation, resource: 'topic', name };
}
