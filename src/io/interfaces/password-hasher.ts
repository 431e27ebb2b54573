/** Computes bcrypt hashes outside the event loop. The caller runs one operation at a time. */
export type PasswordHasher = {
  /** Uses a new random salt. */
  readonly hash: (password: string) => Promise<string>;
  /** Takes as long as the cost in `hash` demands, so the caller must check that first. */
  readonly verify: (password: string, hash: string) => Promise<boolean>;
};
