type Headers = readonly { readonly key: string; readonly value: Uint8Array | null }[];

/** What the headers of a record say of its tick; undefined if it is none. */
export function tickOf(headers: Headers): { id: string; tickMs: number } | undefined {
  const [id, tick] = ['varve-schedule-id', 'varve-tick-ms'].map(
    (name) => headers.find(({ key }) => key === name)?.value,
  );
  return id && tick ? { id: `${Buffer.from(id)}`, tickMs: Number(Buffer.from(tick)) } : undefined;
}
