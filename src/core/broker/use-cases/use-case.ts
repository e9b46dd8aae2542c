import type { ApiError } from '../../../base/model/errors.ts';
import { errorOf, type Refusal } from '../../../base/model/refusal.ts';
import { endRehearsal } from '../../../base/model/rehearsal.ts';
import { type Change, recordChanges } from '../access/changes.ts';
import type { BrokerServices, Context } from '../broker-services.ts';
import type { Need, Needs } from './rights.ts';
import { standbyRefusal } from './standby-rule.ts';

/**
 * Says that `run` checks each item with `allowedItems` or `refusalOf`, so that one refusal leaves
 * the others alone.
 */
export const EACH_ITEM = 'each item';

/** Says that `run` changes things only by giving its caller to the controller, which rehearses. */
export const AT_CONTROLLER = 'at the controller';

/** One thing that a client can ask of a broker. */
export interface UseCase<Args extends readonly unknown[], Result, Given extends Context = Context> {
  /** The rights that the caller must have. `run` does not begin without all of them. */
  readonly needs: ((...args: Args) => Needs) | typeof EACH_ITEM;
  /** For a result that can tell an error: the result in place of the exception of a refusal. */
  refused?(refusal: Refusal, ...args: Args): Awaited<Result>;
  /** For a list: the right without which an item is left out. */
  shows?(item: Awaited<Result> extends readonly (infer Item)[] ? Item : never): Need;
  /** For the audit log: what the call changes, item by item. It must hold no secret. */
  changes?(...args: Args): readonly Change[];
  /** For the audit log: what the call has changed beyond its request. */
  consequences?(result: Awaited<Result>): readonly Change[];
  /** Applications repeat such a change all the time, so the audit log only counts the repeats. */
  readonly isRoutine?: true;
  /**
   * What `run` judges the change by. A node makes such changes one at a time, as two that are
   * harmless alone may need a confirmation together.
   */
  readonly judgedBy?: keyof BrokerServices['judgedChanges'];
  /**
   * Stands for `run` in a rehearsal, and changes nothing. Without it, a use case with `changes` ends
   * after its `needs`, and any other one runs.
   */
  readonly rehearse?: ((context: Given, ...args: Args) => Result) | typeof AT_CONTROLLER;
  run(context: Given, ...args: Args): Result;
}

/**
 * A use case for each method of `Api`. One that returns no promise says `isSync`, so that its
 * denial is thrown, while that of the others is a rejection.
 */
export type UseCaseTable<Api, Given extends Context = Context> = {
  readonly [name in keyof Api]: Api[name] extends (...args: infer Args) => infer Result
    ? UseCase<Args, Result, Given> & (Result extends Promise<unknown> ? unknown : { isSync: true })
    : never;
};

type AnyUseCase = Omit<UseCase<unknown[], unknown>, 'shows'> & {
  readonly isSync?: true;
  shows?(item: unknown): Need;
};

const CONTEXT = Symbol('context');

/**
 * Gives the use cases of a table as one caller may use them. Nothing else calls `run`. Each
 * connection and each call has its own caller, so a use case is bound to it only when it is used.
 */
export function authorizing<Api, Given extends Context>(
  table: UseCaseTable<Api, Given>,
): (context: Given) => Api {
  const shared = {};
  for (const name in table) {
    const useCase = table[name] as AnyUseCase;
    Object.defineProperty(shared, name, {
      get(this: { readonly [CONTEXT]: Context }) {
        const context = this[CONTEXT];
        if (context.caller.isRehearsal)
          return (...args: unknown[]) => carryOut(rehearsed(useCase), context, args);
        return useCase.changes === undefined
          ? (...args: unknown[]) => carryOut(useCase, context, args)
          : (...args: unknown[]) => carryOutChange(name, useCase, context, args);
      },
    });
  }
  return (context) => Object.assign(Object.create(shared), { [CONTEXT]: context });
}

function rehearsed(useCase: AnyUseCase): AnyUseCase {
  const { changes, rehearse = changes && (async () => endRehearsal()) } = useCase;
  return typeof rehearse === 'function' ? { ...useCase, run: rehearse } : useCase;
}

function carryOut(
  { needs, refused, shows, run, isSync }: AnyUseCase,
  context: Context,
  args: unknown[],
): unknown {
  const { access, caller } = context;
  const refusal = needs === EACH_ITEM ? undefined : refusalOf(context, needs(...args));
  if (refusal !== undefined) {
    if (refused !== undefined)
      return isSync ? refused(refusal, ...args) : Promise.resolve(refused(refusal, ...args));
    if (isSync) throw errorOf(refusal);
    return Promise.reject(errorOf(refusal));
  }
  const result = run(context, ...args);
  if (shows === undefined) return result;
  const shown = (items: unknown) =>
    (items as unknown[]).filter((item) => access.shows(caller, shows(item)));
  return isSync ? shown(result) : (result as Promise<unknown>).then(shown);
}

export const isAudited = ({ access, accessConfig }: Context): boolean =>
  access.mode !== 'off' || accessConfig.auditFile !== '';

async function carryOutChange(
  name: string,
  useCase: AnyUseCase,
  context: Context,
  args: unknown[],
): Promise<unknown> {
  const { audit, caller, metadata } = context;
  const wasAudited = isAudited(context);
  const rules = metadata.image.access;
  const record = (result: unknown, consequences: readonly Change[] = []): void => {
    // While access control is off, the log of the node tells only what changes access control
    // itself.
    if (!wasAudited && !isAudited(context) && rules === metadata.image.access) return;
    const kind = { action: name, isRoutine: useCase.isRoutine ?? false };
    recordChanges(audit, caller, kind, useCase.changes!(...args), result);
    recordChanges(audit, caller, kind, consequences, undefined);
  };
  try {
    const change = async () => carryOut(useCase, context, args);
    const queue = useCase.judgedBy && context.judgedChanges[useCase.judgedBy];
    const result = await (queue ? queue.run(change) : change());
    record(result, useCase.consequences?.(result));
    return result;
  } catch (error) {
    record(error);
    throw error;
  }
}

/** The refusal for the first of these rights that the caller lacks, or that a standby withholds. */
export function refusalOf(
  { access, caller, metadata }: Context,
  needs: Needs,
): Refusal | undefined {
  for (const each of needs)
    for (const need of typeof each === 'function' ? each(metadata.image) : [each]) {
      const refusal = access.refusal(caller, need) ?? standbyRefusal(metadata.image, need);
      if (refusal !== undefined) return refusal;
    }
  return undefined;
}

/** @throws ApiError if the caller lacks one of these rights */
export function demand(context: Context, needs: Needs): void {
  const refusal = refusalOf(context, needs);
  if (refusal !== undefined) throw errorOf(refusal);
}

/** Runs the items that are not refused. The results stand in the order of all items. */
export function allowedItems<Item, Result>(
  items: readonly Item[],
  check: (item: Item) => Refusal | undefined,
  refused: (refusal: Refusal, item: Item) => Result,
  run: (allowed: readonly Item[]) => Promise<readonly Result[]>,
): Promise<Result[]> {
  const refusals = items.map(check);
  if (refusals.every((refusal) => refusal === undefined)) return run(items) as Promise<Result[]>;
  const allowed = items.filter((_, at) => refusals[at] === undefined);
  return (allowed.length === 0 ? Promise.resolve([]) : run(allowed)).then((results) => {
    const next = results.values();
    return refusals.map((refusal, at) =>
      refusal === undefined ? next.next().value! : refused(refusal, items[at]!),
    );
  });
}

/**
 * For something that stays open: calls `onRefusal` in the turn in which the caller loses one of the
 * rights. The watch ends then, or with the caller's signal.
 */
export function watchRights(
  context: Context,
  needs: Needs,
  onRefusal: (error: ApiError) => void,
): void {
  whileCalling(context, (stop) => {
    const refusal = refusalOf(context, needs);
    if (refusal === undefined) return;
    stop();
    onRefusal(errorOf(refusal));
  });
}

/** Calls `listener` at each change of the rights, until the caller's signal fires. */
export function whileCalling(
  { access, caller: { signal } }: Context,
  listener: (stop: () => void) => void,
): void {
  if (signal.aborted) return;
  const stop = (): void => {
    unlisten();
    signal.removeEventListener('abort', stop);
  };
  const unlisten = access.onChange(() => listener(stop));
  signal.addEventListener('abort', stop);
}
