// Rejects skipped or focused tests, TODO comments without an owner and an issue, and crowded directories.
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { filesUnder, top } from '../lib/files.mjs';

const directoryFilesMax = 35;

const faults = [];
const code = ['src', 'test', 'sim', 'firedrills', 'tools'].flatMap((folder) =>
  filesUnder(folder, '.ts', '.tsx', '.mjs', '.js'),
);

for (const file of code) {
  const lines = readFileSync(join(top, file), 'utf8').split('\n');
  lines.forEach((line, index) => {
    const where = `${file}:${index + 1}`;
    if (file.startsWith('test/') && /^\s*(it|test|describe)\.(skip|only|todo)\b/.test(line)) {
      faults.push(`${where}: a test is skipped or focused`);
    }
    if (/\bTODO\b(?!\([^)]+#\d+\))/.test(line) && file !== 'tools/check/tidy.mjs') {
      faults.push(`${where}: a TODO needs a name and an issue: TODO(name #12)`);
    }
  });
}

const fileCounts = new Map();
for (const directory of code.map((file) => dirname(file)))
  fileCounts.set(directory, (fileCounts.get(directory) ?? 0) + 1);
for (const [directory, count] of fileCounts) {
  if (count > directoryFilesMax)
    faults.push(
      `${directory}: ${count} files, more than ${directoryFilesMax}; group them by topic`,
    );
}

for (const line of faults) console.error(line);
if (faults.length > 0) process.exit(1);
console.log(`tidy: ${code.length} files`);
