import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from './files.mjs';

/** Returns the contents of the licence files in a package's directory. */
export const readLicences = (directory) =>
  readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /^(licen[cs]e|copying)/i.test(entry.name))
    .map(({ name }) => readFileSync(join(directory, name), 'utf8'));

/** Returns the licences of the packages in some bundles, each after `heading` and its name. */
export function listLicences(heading, metafiles) {
  const inputs = metafiles.flatMap((metafile) => Object.keys(metafile.inputs));
  const packagePattern = /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/;
  const packages = new Map(inputs.map((path) => packagePattern.exec(path)).filter(Boolean));
  const notices = [...packages].sort().map(([directory, name]) => {
    const [text] = readLicences(join(top, directory));
    if (text === undefined) throw new Error(`Cannot bundle ${name}: it has no licence file`);
    return `${heading} ${name}:\n\n${text}`;
  });
  return Buffer.from(notices.join('\n\n'));
}
