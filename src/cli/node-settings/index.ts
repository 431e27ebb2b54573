// Reads a node's settings from its command line, environment and files, and reports mistakes in them.
// Start at `loadSettings`. `doozerd`, `doozer-etcd` and `doozer init` share it.
