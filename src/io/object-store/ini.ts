// Parses AWS's configuration files. The SDK's parser drops empty settings, `key: value` and some indented
// lines, all of which the AWS CLI reads, and a profile without its keys leads to the machine's role.

/** Names are in lower case. A setting that is indented below `s3 =` is named `s3.NAME`. */
export type IniSection = ReadonlyMap<string, string>;

export type IniFile = {
  /** Omits the sections without settings. */
  readonly sections: ReadonlyMap<string, IniSection>;
  /** The number of the first line that was skipped, although it is no comment. */
  readonly invalidLineNumber: number | null;
};

/** The latest setting that is not nested. */
type Parent = { readonly name: string; readonly indent: number };

/**
 * Follows the AWS CLI, with two exceptions from the SDK: a comment may follow a value, and a setting that
 * is indented below another one's value is not part of that value.
 */
export function parseIni(text: string): IniFile {
  const sections = new Map<string, Map<string, string>>();
  let invalidLineNumber: number | null = null;
  let sectionName: string | null = null;
  let parent: Parent | null = null;
  for (const [at, raw] of text.split(/\r\n?|\n/).entries()) {
    const line = raw.replace(/(?:^|\s)[#;].*/s, '').trim();
    if (line === '') continue;
    if (line.startsWith('[')) {
      sectionName = /^\[(.+)\]/.exec(line)?.[1]?.trim() ?? null;
      parent = null;
      if (sectionName === null) invalidLineNumber ??= at + 1;
      continue;
    }
    const section =
      sectionName === null ? null : sections.getOrInsertComputed(sectionName, () => new Map());
    const indent = raw.length - raw.trimStart().length;
    const added: Parent | null = section && addLine(section, line, indent, parent);
    if (added === null) invalidLineNumber ??= at + 1;
    else parent = added;
  }
  const defaults = sections.get('DEFAULT') ?? [];
  for (const [name, section] of sections) sections.set(name, new Map([...defaults, ...section]));
  return { sections, invalidLineNumber };
}

/** Returns the parent for the next line, or `null` if the line is invalid. */
function addLine(
  section: Map<string, string>,
  line: string,
  indent: number,
  parent: Parent | null,
): Parent | null {
  const delimiterAt = line.search(/[=:]/);
  const name = line.slice(0, Math.max(0, delimiterAt)).trim().toLowerCase();
  const value = line.slice(delimiterAt + 1).trim();
  if (parent !== null && indent > parent.indent) {
    const parentValue = section.get(parent.name);
    if (!/^\w+$/.test(name)) {
      section.set(parent.name, parentValue ? `${parentValue} ${line}` : line);
      return parent;
    }
    if (parentValue === '') {
      section.set(`${parent.name}.${name}`, value);
      return parent;
    }
  }
  if (name === '') return null;
  section.set(name, value);
  return { name, indent };
}
