/** Identifies a list that the node keeps up to date: a directory's names, or a filter's matches. */
export type ListId =
  | { readonly kind: 'directory'; readonly path: string }
  | { readonly kind: 'filter'; readonly text: string };

export const directoryList = (path: string): ListId => ({ kind: 'directory', path });

/** Returns the name of a list in the stream's messages. */
export const encodeListId = (id: ListId): string =>
  id.kind === 'directory' ? `d${id.path}` : `f${id.text}`;
