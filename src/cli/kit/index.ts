// What every program needs: arguments, output, child processes, times and the options that lift doubts.
// It knows no command. Programs do their I/O through `Terminal`, so tests can run them in-process.
