/** `JSON.stringify` without recursion, for values that came from `JSON.parse` at any depth. */
export function stringifyDeep(root: unknown): string {
  let text = '';
  // A string on the stack is finished output. Items are processed from the end.
  const stack: (string | { readonly value: unknown })[] = [{ value: root }];
  for (let item = stack.pop(); item !== undefined; item = stack.pop()) {
    if (typeof item === 'string') text += item;
    else if (typeof item.value !== 'object' || item.value === null)
      text += JSON.stringify(item.value);
    else {
      const isList = Array.isArray(item.value);
      text += isList ? '[' : '{';
      stack.push(isList ? ']' : '}');
      for (const [i, [key, value]] of [...Object.entries(item.value).entries()].reverse()) {
        stack.push({ value }, `${i > 0 ? ',' : ''}${isList ? '' : `${JSON.stringify(key)}:`}`);
      }
    }
  }
  return text;
}
