// Runs the table on every release, and with the client of one release and the node of another.
import { describe } from 'vitest';
import { testMixed, versions } from './table.ts';

describe.each(versions)('as on %s, also with only its client or its node', (version) =>
  testMixed(version),
);
