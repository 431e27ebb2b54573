import fc from 'fast-check';

// Property tests use a fixed seed. `RANDOM_SEED=2 npm test` runs different cases.
fc.configureGlobal({ seed: Number(process.env['RANDOM_SEED'] ?? 1) });
