/** For a peer or client whose protocol version is too old. It must fit into a WebSocket's close reason. */
export const tooOldAdvice =
  'upgrade it to 0.11.0 first, or stop all nodes and upgrade them together';
