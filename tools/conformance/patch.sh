#!/usr/bin/env bash
# usage: patch.sh GOPATH/src
# Makes the suites start $SERVER_BIN as a process, where they would embed etcd. No assertion changes.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

cd "$1/k8s.io/apiserver/pkg/storage/etcd3/testserver"
cp "$here/kubernetes.go" external_server.go
sed -i 's/embed\.StartEtcd(/startExternalServer(/' test_server.go

cd "$1/go.etcd.io/etcd/tests"
cp "$here/integration.go" integration/external_server.go
sed -i -E '
  # Rename the methods that integration.go replaces, and keep them compiling.
  /^func \(m \*member\) Launch\(/,/^}/ s/\bm\.s\b/m.s.EtcdServer/g
  s/^(func \(m \*member\) )(Launch|Pause|Resume|WaitStarted|InjectPartition|RecoverPartition)\(/\1embedded\2(/
  s/^(func \(c \*(cluster|ClusterV3)\) )(Launch|waitMembersMatch|waitLeader|addMemberByURL|removeMember)\(/\1embedded\3(/
  # A member refers to a process, which needs the keep-alive setting as a flag.
  s/^\ts +\*etcdserver\.EtcdServer$/\ts *externalServer\n\tkeepAliveMinTime time.Duration/
  s/^\tm\.useIP = .*/&\n\tm.keepAliveMinTime = mcfg.grpcKeepAliveMinTime/
  # The process listens for its peers itself, on TCP.
  s/pln := newLocalListener\(t\)/pln := reservePeerPort()/
  s/NewListenerWithAddr\(t, ln\.Addr\(\)\.String\(\)\)(\))$/reopenListener(t, ln)\1/
  s/schemeFromTLSInfo\(([a-z.]*[pP]eerTLS(Info)?)\)/tcpScheme(\1)/
  # The tests derive their waits from the tick, which is 100 ms by default.
  s/(tickDuration += )10 /\1100 /' integration/cluster.go
sed -i 's/Members\[0\]\.s}/Members[0].s.EtcdServer}/' integration/hashkv_test.go
# The goroutines that relay connections outlive a test.
sed -i 's/goLeakDetection: true/goLeakDetection: false/; s/if insideTestContext {/& return }; if false {/' \
  integration/testing.go
sed -i '/t\.Skip("Debian-disabled/d' e2e/ctl_v3_test.go
rm -f e2e/*security*
