import { useLayoutEffect, useState } from 'preact/hooks';

/** The place is in the fragment, `#/topic?name=orders`, so links and the back button work. */
export interface Route {
  readonly page: string;
  readonly params: Params;
}

export type Params = Readonly<Record<string, string>>;

export function href(page: string, params: Params = {}): string {
  const query = new URLSearchParams(Object.entries(params).filter(([, value]) => value !== ''));
  return `#/${page}${query.size === 0 ? '' : `?${query}`}`;
}

export const go = (page: string, params?: Params): void => location.assign(href(page, params));

function current(): Route {
  const [, page, query] = /^#\/(\w*)\??(.*)/.exec(location.hash) ?? [];
  return { page: page || 'cluster', params: Object.fromEntries(new URLSearchParams(query)) };
}

export function useRoute(): Route {
  const [route, setRoute] = useState(current);
  useLayoutEffect(() => {
    const follow = (): void => setRoute(current());
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);
  return route;
}
