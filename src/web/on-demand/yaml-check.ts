import { isAlias, LineCounter, parseAllDocuments, visit } from 'yaml';

/** Returns the first error in a text of any number of YAML documents, or `null`. */
export function findYamlError(text: string): { message: string; offset: number } | null {
  const lineCounter = new LineCounter();
  for (const document of parseAllDocuments(text, { lineCounter, prettyErrors: false })) {
    const errors = document.errors.map(({ message, pos }) => ({ message, offset: pos[0] }));
    // The parser reports a missing anchor only when it expands the aliases, which can take very long.
    const anchors = new Set();
    visit(document, {
      Node(_, node) {
        if (!isAlias(node)) anchors.add(node.anchor);
        else if (!anchors.has(node.source))
          errors.push({
            message: `The alias *${node.source} has no anchor`,
            offset: node.range?.[0] ?? 0,
          });
      },
    });
    if (errors[0] === undefined) continue;
    const { message, offset } = errors[0];
    const { line, col } = lineCounter.linePos(offset);
    return { message: `${message} (line ${line} column ${col})`, offset };
  }
  return null;
}
