type Method = (...args: unknown[]) => unknown;

/**
 * Makes the methods of `handle` work without their receiver, as in `const { release } = lock`. Binds all methods of its
 * class unless `names` are given.
 *
 * The bound methods are not enumerable, and call whatever the prototype has at the time of the call, so spreading a
 * handle and instrumenting its class work as for any other object.
 */
export function bindMethods(handle: object, names?: readonly string[]): void {
  const prototype = Object.getPrototypeOf(handle) as Record<PropertyKey, Method>;
  for (const name of names ?? getMethodNames(prototype)) {
    const value: Method = (...args) =>
      prototype[name]?.apply(handle, isArrayCallback(args) ? [args[0]] : args);
    Object.defineProperty(handle, name, { value, writable: true, configurable: true });
  }
}

/** Listing them takes longer than binding them, and every lock has two handles. */
const methodNamesByPrototype = new WeakMap<object, readonly PropertyKey[]>();

function getMethodNames(prototype: object): readonly PropertyKey[] {
  // The web view runs this in browsers, of which many lack `getOrInsertComputed`.
  const known = methodNamesByPrototype.get(prototype);
  if (known !== undefined) return known;
  const names = listMethodNames(prototype);
  methodNamesByPrototype.set(prototype, names);
  return names;
}

/** Includes inherited methods, as a `Client` has those of a `Namespace`. */
function listMethodNames(prototype: object): PropertyKey[] {
  if (prototype === Object.prototype) return [];
  const own = Reflect.ownKeys(prototype).filter(
    (name) =>
      name !== 'constructor' &&
      typeof Object.getOwnPropertyDescriptor(prototype, name)?.value === 'function',
  );
  return [...own, ...listMethodNames(Object.getPrototypeOf(prototype))];
}

/** `paths.map(client.delete)` also passes an index and the array, which are not options. */
export const isArrayCallback = (args: readonly unknown[]): boolean =>
  typeof args[1] === 'number' && Array.isArray(args[2]) && args[2][args[1]] === args[0];
