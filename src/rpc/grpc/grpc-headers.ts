import type { Metadata } from '@grpc/grpc-js';

const ON_BEHALF_OF = 'varve-on-behalf-of';

export function withOnBehalfOf(headers: Metadata, text: string | undefined): Metadata {
  if (text !== undefined) headers.set(ON_BEHALF_OF, text);
  return headers;
}

export const onBehalfOfIn = (headers: Metadata): string | undefined =>
  headers.get(ON_BEHALF_OF)[0]?.toString();
