import type { DoubtCase } from './harness.ts';

export const operatorCases: DoubtCase[] = [
  {
    doubt: 'revoke-leases',
    command: 'lease revoke',
    after: async (site) => {
      site.lease = (await site.run('lease grant 1h')).output.trim();
      await site.run(`put /held x --lease ${site.lease}`);
    },
    line: 'lease revoke --kind lease',
    changes: { '/held': null },
    correct: { line: (site) => `lease revoke ${site.lease}`, changes: { '/held': null } },
  },
];
