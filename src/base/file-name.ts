// People paste a secret where the name of its file belongs, and errors end up in shared logs.

/** Shorter values are names such as `key` and `cert`. */
const secretLengthMin = 5;
const hiddenFileName = '(hidden: expected the name of a file, but this may be its contents)';

/** Returns `text` if it has the form of a path, and otherwise a placeholder. For files that cannot be read. */
export function showFileName(text: string): string {
  if (text.length < secretLengthMin) return text;
  if (/-----|[\r\n]|[?&;]sk=/.test(text)) return hiddenFileName;
  const isRandom = /^[\w+/-]{16,}=*$/.test(text) && /(?=[A-Za-z]*\d)[A-Za-z\d]{12}|[+=]/.test(text);
  const hasPathForm = /^(?:[~.]{0,2}|[A-Za-z]:)[/\\]|\.[a-z]{2,5}$/.test(text);
  return hasPathForm && !isRandom ? text : hiddenFileName;
}
