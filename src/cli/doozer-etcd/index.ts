// The program `doozer-etcd`, which translates etcd's flags into a node's settings. Start at main.ts.
