import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from './files.mjs';

/** Returns the licences of the packages in some bundles, each after `heading` and its name. */
export function listLicences(heading, metafiles) {
  const inputs = metafiles.flatMap((metafile) => Object.keys(metafile.inputs));
  const packagePattern = /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/;
  const packages = new Map(inputs.map((path) => packagePattern.exec(path)).filter(Boolean));
  const notices = [...packages].sort().map(([directory, name]) => {
    const file = readdirSync(join(top, directory)).find((one) => /^licen[cs]e/i.test(one));
    if (file === undefined) throw new Error(`Cannot bundle ${name}: it has no licence file`);
    return `${heading} ${name}:\n\n${readFileSync(join(top, directory, file), 'utf8')}`;
  });
  return Buffer.from(notices.join('\n\n'));
}
