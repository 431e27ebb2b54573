/** Lets a node measure the time during which it was stopped. The node works without it, so no failure is fatal. */
export type ClockStore = {
  /** The time on this machine's wall clock at which the expiry time was 0, or `null` if none was saved. */
  readonly originMs: number | null;
  /**
   * Durably replaces `originMs`. Calls take effect in order.
   *
   * @throws ERR_DISK_FAILED, ERR_DISK_FULL
   */
  readonly save: (originMs: number) => Promise<void>;
};
