import { assert } from '../base/index.ts';

/*
 * Each message is defined by a table of its fields in wire order. Its type, encoder and decoder are
 * all derived from that table.
 */

/** Encodes and decodes one value. */
export type FieldCodec<T, To, From> = {
  readonly write: (to: To, value: T) => void;
  readonly read: (from: From) => T;
};

/** A trailing field of a record, which may be omitted. */
export type TrailingFieldCodec<T, To, From> = FieldCodec<T, To, From> & {
  readonly isOmitted: (value: T, to: To) => boolean;
};

type Fields = {
  readonly [name: string]: {
    readonly write: (to: never, value: never) => void;
    readonly read: (from: never) => unknown;
    readonly isOmitted?: (value: never, to: never) => boolean;
  };
};

type OptionalNames<F extends Fields> = {
  [Name in keyof F]: undefined extends ReturnType<F[Name]['read']> ? Name : never;
}[keyof F];

/** The object type that a field table describes. A field that may be read as `undefined` is optional. */
export type RecordOf<F extends Fields> = {
  readonly [Name in Exclude<keyof F, OptionalNames<F>>]: ReturnType<F[Name]['read']>;
} & { readonly [Name in OptionalNames<F>]?: ReturnType<F[Name]['read']> };

type Values = { readonly [name: string]: unknown };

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

/** The operations that a format needs for writing record headers. */
type RecordWriter = {
  /** Announces a record of `length` fields. */
  readonly beginList: (length: number) => void;
  /** Writes the kind or magic string that starts a record. */
  readonly writeRecordTag: (item: number | string) => void;
};
type RecordReader = {
  readonly decodeInList: <T>(read: () => T) => T;
  readonly readRecordKind: () => number;
  readonly fail: (reason: string) => never;
};

/** Creates the table helpers for one wire format. */
export function createTableHelpers<To extends RecordWriter, From extends RecordReader>() {
  /**
   * A hand-written record decoder. Filling an object from a table takes about 0.1 µs longer, which
   * is too much on hot paths.
   */
  type CustomDecoder<F extends Fields> = (from: From) => RecordOf<F> & { readonly kind?: string };

  function fields<F extends Fields>(table: F, customDecoder?: CustomDecoder<F>) {
    const parts = Object.entries(table).map(([name, part]) => ({
      name,
      ...(part as unknown as FieldCodec<unknown, To, From> &
        Partial<TrailingFieldCodec<unknown, To, From>>),
    }));
    const last = parts.filter(({ isOmitted }) => isOmitted !== undefined).reverse();
    /** Returns the number of trailing fields to omit. */
    const countOmitted = (value: Values, to: To): number => {
      const first = last.findIndex(({ name, isOmitted }) => isOmitted?.(value[name], to) !== true);
      return first < 0 ? last.length : first;
    };
    return {
      /**
       * Writes the fields after `first` and `second`. `read` expects that its caller has already
       * consumed those.
       */
      write(to: To, record: RecordOf<F>, first?: string | number, second?: number): void {
        const value = record as Values;
        const length = parts.length - (last.length === 0 ? 0 : countOmitted(value, to));
        to.beginList(length + (first === undefined ? 0 : 1) + (second === undefined ? 0 : 1));
        if (first !== undefined) to.writeRecordTag(first);
        if (second !== undefined) to.writeRecordTag(second);
        for (let i = 0; i < length; i++) {
          const part = parts[i] as (typeof parts)[number];
          part.write(to, value[part.name]);
        }
      },
      read:
        customDecoder ??
        ((from: From, value: { [name: string]: unknown } = {}): RecordOf<F> => {
          for (const { name, read } of parts) value[name] = read(from);
          return value as RecordOf<F>;
        }),
    };
  }

  /**
   * Looks up codecs by kind, for callers that encode the kind's number separately from its fields.
   */
  function byKind<K extends Kinds, Unknown = never>(
    kinds: K,
    unknown: (number: number, from: From) => Unknown = (number, from) =>
      from.fail(`unknown kind ${number}`),
  ) {
    type Kind = { number: number; write: (to: To, value: OneOf<K>, first?: number) => void };
    const byName = new Map(Object.entries(kinds)) as unknown as Map<unknown, Kind>;
    const byNumber = new Map(
      Object.entries(kinds).map(([kind, { number, read }]) => [number, { kind, read }]),
    );
    return {
      kindOf(value: OneOf<K>): Kind {
        const kind = byName.get(value.kind);
        assert(kind !== undefined, 'cannot encode an unknown kind');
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

    record<F extends Fields>(
      table: F,
      customDecoder?: CustomDecoder<F>,
    ): FieldCodec<RecordOf<F>, To, From> {
      const { write, read } = fields(table, customDecoder);
      return { write, read: (from) => from.decodeInList(() => read(from)) };
    },

    /** Defines a kind of record. Its number must never be reused. */
    kind: <F extends Fields>(number: number, table: F, customDecoder?: CustomDecoder<F>) => ({
      number,
      ...fields(table, customDecoder),
    }),

    byKind,

    /**
     * A tagged union: the kind's number followed by its fields. `unknown` decodes unrecognised
     * kinds.
     */
    oneOf<K extends Kinds, Unknown = never>(
      kinds: K,
      unknown?: (number: number, from: From) => Unknown,
    ): FieldCodec<OneOf<K> | Unknown, To, From> {
      const { kindOf, read } = byKind(kinds, unknown);
      return {
        write(to, value) {
          const { write, number } = kindOf(value as OneOf<K>);
          write(to, value as OneOf<K>, number);
        },
        read: (from) => from.decodeInList(() => read(from.readRecordKind(), from)),
      };
    },
  };
}
