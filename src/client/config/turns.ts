/** Resolves in the next iteration of the event loop, or rejects to cancel the work. */
export type NextTurn = () => Promise<void>;

const itemsPerTurn = 2000;

/** Like `forEach`, but lets the event loop run during a long list. */
export async function visitInTurns<Item>(
  items: readonly Item[],
  visit: (item: Item) => unknown,
  nextTurn: NextTurn,
): Promise<void> {
  for (let start = 0; start < items.length; start += itemsPerTurn) {
    if (items.length > itemsPerTurn) await nextTurn();
    for (const item of items.slice(start, start + itemsPerTurn)) visit(item);
  }
}

/** Returns a function to await for each item of a long task, which lets the event loop run at times. */
export function paceTurns(nextTurn: NextTurn): NextTurn {
  let count = 0;
  return () => (++count % itemsPerTurn === 0 ? nextTurn() : Promise.resolve());
}
