import { type KeyForm, keyForms, limits } from '../base/index.ts';
import { checkString } from './arguments.ts';
import { type KeyOf, Keys, type KeysOptions } from './keys.ts';
import { keysRules } from './option-rules.ts';
import { captureOptions } from './options.ts';
import type { Requests } from './requests.ts';

/** The key generators of one client. */
export class KeySpaces {
  readonly #requests: Requests;
  /**
   * Cached by options and space, so that repeated calls of `Client.keys` do not each reserve a
   * batch.
   */
  readonly #keys = new Map<string, Keys>();

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  /** Implements `Client.keys`. */
  of<Form extends KeyForm>(space: string, options: KeysOptions<Form>): Keys<KeyOf<Form>> {
    const { form = null, skip = null, start = null } = captureOptions(options, keysRules);
    const action = `Cannot get keys from ${checkString(space, 'space')}`;
    if (form !== null && !keyForms.includes(form)) {
      throw new TypeError(`The form must be one of ${keyForms.join(', ')}, not ${String(form)}`);
    }
    const name = `${form} ${start} ${skip} ${space}`;
    let keys = this.#keys.get(name);
    if (keys === undefined) {
      const of = { kind: 'keys', space, form, start, skip } as const;
      keys = new Keys(this.#requests.deps.clock, (count, begin, bounds = {}) =>
        this.#requests.ask(action, { ...of, count, begin }, bounds),
      );
      // Bounds the cache. A cluster cannot have more spaces, so some of these names must be
      // invalid.
      if (this.#keys.size === limits.keySpacesMax) this.#keys.clear();
      this.#keys.set(name, keys);
    }
    return keys as unknown as Keys<KeyOf<Form>>;
  }
}
