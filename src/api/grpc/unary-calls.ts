import type { Method } from '../../base/rpc/method.ts';
import type { UseCases } from '../broker-api.ts';

export interface ServerFacts {
  readonly serverVersion: string;
  readonly maxMessageBytes: number;
}

type Translation<M> =
  M extends Method<infer Request, infer Response>
    ? (request: Request, broker: UseCases, facts: ServerFacts) => Response | Promise<Response>
    : never;

/**
 * Whether the use case of this name takes the request of the method as it is, and gives its
 * response.
 */
type IsDirect<Name, M> = [Name, M] extends [keyof UseCases, Method<infer Request, infer Response>]
  ? UseCases[Name & keyof UseCases] extends (request: Request) => Response | Promise<Response>
    ? true
    : false
  : false;

/**
 * Code that translates between the messages of a method and the use cases. A method needs none if a
 * use case of its name works with its messages. Any other method without a translation does not
 * compile.
 */
export type Translations<Methods> = {
  readonly [name in keyof Methods as IsDirect<name, Methods[name]> extends true
    ? never
    : name]: Translation<Methods[name]>;
};

export type UnaryCall = readonly [
  method: Method<unknown, unknown>,
  serve: (request: unknown, broker: UseCases, facts: ServerFacts) => unknown,
];

/** Pairs each method with the code that serves it. */
export function unaryCalls<Methods extends object>(
  methods: Methods,
  translations: Translations<Methods>,
): UnaryCall[] {
  return Object.entries(methods).map(([name, method]) => {
    const serve: UnaryCall[1] =
      Reflect.get(translations, name) ?? ((request, broker) => Reflect.get(broker, name)(request));
    return [
      method,
      (request, broker, facts) =>
        unlessFenced(request as object, broker, () => serve(request, broker, facts)),
    ];
  });
}

/** A restore writes through several services. One that hung must not undo what clients have done since. */
export const unlessFenced = <Response>(
  { restoreEpoch }: { readonly restoreEpoch?: number | undefined },
  broker: UseCases,
  serve: () => Response | Promise<Response>,
): Response | Promise<Response> =>
  restoreEpoch === undefined ? serve() : broker.confirmRestoreEpoch(restoreEpoch).then(serve);
