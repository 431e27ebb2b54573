/** What programs find in their environment. */
export type Env = Readonly<Record<string, string | undefined>>;
