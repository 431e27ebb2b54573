import {
  offsetOf,
  readYaml,
  resolveAliases,
  typedScalars,
} from '../../core/documents/yaml-syntax/index.ts';

/** Returns the first error in a text of any number of YAML documents, or `null`. */
export function findYamlError(text: string): { message: string; offset: number } | null {
  for (const document of readYaml(text, { ...typedScalars, uniqueKeys: true })) {
    const errors = document.errors.map(({ message, pos }) => ({ message, offset: pos[0] }));
    resolveAliases(document.contents, {
      onProblem: (alias, problem) =>
        errors.push({ message: `The alias *${alias.source} ${problem}`, offset: offsetOf(alias) }),
    });
    if (errors[0] === undefined) continue;
    const { message, offset } = errors[0];
    const lines = text.slice(0, offset).split('\n');
    const column = (lines.at(-1)?.length ?? 0) + 1;
    return { message: `${message} (line ${lines.length} column ${column})`, offset };
  }
  return null;
}
