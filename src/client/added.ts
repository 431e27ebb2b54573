/**
 * Members that were added to a public type after its first release. The library always provides them, so they are
 * read without a check for `undefined`. An object that a program builds itself may omit them.
 *
 * The mapped type makes each member optional. TypeScript adds `undefined` to an optional member unless its type
 * mentions `void`, which `& void` does without admitting any other value. This works for functions and objects only.
 */
export type Added<Members> = {
  // biome-ignore lint/suspicious/noConfusingVoidType: with `undefined` instead of `void`, callers would have to check each member.
  readonly [Name in keyof Partial<Members>]: Members[Name] | (Members[Name] & void);
};
