// The program `doozerd`, which starts a node or works on its data directory. Start at `runDoozerd` in main.ts.
