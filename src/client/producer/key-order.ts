import { Chain, type Link } from '../chain.ts';

/** The place of a call among the waiting calls of its key. */
export class KeyPlace {
  readonly keyName: string;
  readonly kind: 'plain' | 'with id';
  /** All earlier calls of its key are of its kind. */
  isFree = false;
  onFree: (() => void) | undefined;
  link: Link<KeyPlace> | undefined;

  constructor(keyName: string, kind: KeyPlace['kind']) {
    this.keyName = keyName;
    this.kind = kind;
  }
}

/**
 * Plain records and records with ids take different streams, each of which keeps the order of a key.
 * So a call waits only for the earlier calls of its key that are of the other kind.
 */
export class KeyOrder {
  readonly #keys = new Map<string, Chain<KeyPlace>>();

  add(place: KeyPlace): KeyPlace {
    const places = this.#keys.get(place.keyName) ?? new Chain();
    this.#keys.set(place.keyName, places);
    place.link = places.push(place);
    freeFrom(place.link);
    return place;
  }

  remove({ keyName, link }: KeyPlace): void {
    const places = this.#keys.get(keyName)!;
    const { next } = link!;
    places.remove(link!);
    if (places.size === 0) this.#keys.delete(keyName);
    freeFrom(next);
  }
}

function freeFrom(first: Link<KeyPlace> | undefined): void {
  for (let link = first; link !== undefined && !link.item.isFree; link = link.next) {
    const [before, place] = [link.previous?.item, link.item];
    if (before !== undefined && !(before.isFree && before.kind === place.kind)) return;
    place.isFree = true;
    place.onFree?.();
  }
}
