// The commands of `doozer`. Each has a directory: declare.ts has its options and help, and the other
// files call an operation and print its result. Start at `runDoozer` in main.ts.
