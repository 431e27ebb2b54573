declare const brand: unique symbol;

/** A nominal subtype of `T`, with no runtime cost. */
export type Brand<T, Name extends string> = T & { readonly [brand]: Name };
