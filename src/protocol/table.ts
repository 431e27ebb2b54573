import { assert } from '../base/index.ts';

/*
 * Messages are described by tables: the fields of each in their order on the wire. Its type, its encoder and its
 * decoder all come from there.
 */

/** How a value is written and read. */
export type Part<T, To, From> = {
  readonly write: (to: To, value: T) => void;
  readonly read: (from: From) => T;
};

/** A part at the end of a record, which may be left out. */
export type LastPart<T, To, From> = Part<T, To, From> & {
  readonly isLeftOut: (value: T, to: To) => boolean;
};

type Fields = {
  readonly [name: string]: {
    readonly write: (to: never, value: never) => void;
    readonly read: (from: never) => unknown;
    readonly isLeftOut?: (value: never, to: never) => boolean;
  };
};

/** The values that have these fields. */
export type Of<F extends Fields> = { readonly [Name in keyof F]: ReturnType<F[Name]['read']> };

type Kinds = {
  readonly [kind: string]: {
    readonly number: number;
    readonly write: (to: never, value: never, first: number) => void;
    readonly read: (from: never, value: { kind: string }) => unknown;
  };
};

export type OneOf<K extends Kinds> = {
  [Kind in keyof K]: { readonly kind: Kind } & ReturnType<K[Kind]['read']>;
}[keyof K];

/** What a format has to mark records with. */
type Target = {
  /** `length` fields follow. */
  readonly list: (length: number) => void;
  /** What a record begins with: its kind, or what tells it from other things. */
  readonly first: (it: number | string) => void;
};
type Source = {
  readonly list: <T>(read: () => T) => T;
  readonly kind: () => number;
  readonly fail: (reason: string) => never;
};

/** Tables for one format. */
export function tables<To extends Target, From extends Source>() {
  /**
   * Reads a record by hand: to fill in an object from a table takes some 0.1 µs more, which is too much for
   * what is read all the time.
   */
  type ByHand<F extends Fields> = (from: From) => Of<F> & { readonly kind?: string };

  function fields<F extends Fields>(table: F, byHand?: ByHand<F>) {
    const parts = Object.entries(table).map(([name, part]) => ({
      name,
      ...(part as unknown as Part<unknown, To, From> & Partial<LastPart<unknown, To, From>>),
    }));
    const last = parts.filter(({ isLeftOut }) => isLeftOut !== undefined).reverse();
    /** How many are left out, all at the end. */
    const leftOut = (value: Of<F>, to: To): number => {
      const first = last.findIndex(({ name, isLeftOut }) => isLeftOut?.(value[name], to) !== true);
      return first < 0 ? last.length : first;
    };
    return {
      /** Writes them behind `first`, which their reader has passed over. */
      write(to: To, value: Of<F>, first?: string | number, second?: number): void {
        const length = parts.length - (last.length === 0 ? 0 : leftOut(value, to));
        to.list(length + (first === undefined ? 0 : 1) + (second === undefined ? 0 : 1));
        if (first !== undefined) to.first(first);
        if (second !== undefined) to.first(second);
        for (let i = 0; i < length; i++) {
          const part = parts[i] as (typeof parts)[number];
          part.write(to, value[part.name]);
        }
      },
      read:
        byHand ??
        ((from: From, value: { [name: string]: unknown } = {}): Of<F> => {
          for (const { name, read } of parts) value[name] = read(from);
          return value as Of<F>;
        }),
    };
  }

  /** For who writes and reads the number of a kind apart from its fields. */
  function byKind<K extends Kinds, Unknown = never>(
    kinds: K,
    unknown: (number: number, from: From) => Unknown = (number, from) =>
      from.fail(`kind ${number} is not known`),
  ) {
    type Kind = { number: number; write: (to: To, value: OneOf<K>, first?: number) => void };
    const byName = new Map(Object.entries(kinds)) as unknown as Map<unknown, Kind>;
    const byNumber = new Map(
      Object.entries(kinds).map(([kind, { number, read }]) => [number, { kind, read }]),
    );
    return {
      kindOf(value: OneOf<K>): Kind {
        const kind = byName.get(value.kind);
        assert(kind !== undefined, 'what is not known is never written');
        return kind;
      },
      read(number: number, from: From): OneOf<K> | Unknown {
        const known = byNumber.get(number);
        if (known === undefined) return unknown(number, from);
        return known.read(from as never, { kind: known.kind }) as OneOf<K>;
      },
    };
  }

  return {
    fields,

    record<F extends Fields>(table: F, byHand?: ByHand<F>): Part<Of<F>, To, From> {
      const { write, read } = fields(table, byHand);
      return { write, read: (from) => from.list(() => read(from)) };
    },

    /** A kind of record. No other one ever has its number. */
    kind: <F extends Fields>(number: number, table: F, byHand?: ByHand<F>) => ({
      number,
      ...fields(table, byHand),
    }),

    byKind,

    /** A record of one of these kinds, behind its number. `unknown` makes something of other ones. */
    oneOf<K extends Kinds, Unknown = never>(
      kinds: K,
      unknown?: (number: number, from: From) => Unknown,
    ): Part<OneOf<K> | Unknown, To, From> {
      const { kindOf, read } = byKind(kinds, unknown);
      return {
        write(to, value) {
          const { write, number } = kindOf(value as OneOf<K>);
          write(to, value as OneOf<K>, number);
        },
        read: (from) => from.list(() => read(from.kind(), from)),
      };
    },
  };
}
