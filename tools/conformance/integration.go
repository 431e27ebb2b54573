// Replaces the embedded servers of etcd's integration tests with processes. The tests still dial
// their own listeners, which relay each connection to the member's client port.
package integration

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/testutil"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/client/v2"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

type externalServer struct {
	// Always nil, so a test that inspects the server's internals panics.
	*etcdserver.EtcdServer
	Cfg    config.ServerConfig
	cmd    *exec.Cmd
	conn   *grpc.ClientConn
	exited chan struct{}
	// Also the group id of the process; see partition.nft. The client port is the next one.
	peerPort int
	id       types.ID
}

var lastPeerPort = 24000

// With ONE_NODE, this process serves all members.
var sharedServer *externalServer

// A port stands in for a listener that the server process opens itself.
type port int

func (p port) Addr() net.Addr            { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(p)} }
func (p port) Accept() (net.Conn, error) { return nil, io.EOF }
func (p port) Close() error              { return nil }

func reservePeerPort() net.Listener {
	lastPeerPort += 2
	return port(lastPeerPort)
}

func tcpScheme(t *transport.TLSInfo) string {
	if t != nil {
		return "https"
	}
	return "http"
}

func waitUntil(d time.Duration, ok func() bool) bool {
	for end := time.Now().Add(d); !ok(); time.Sleep(40 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

func relay(l net.Listener, to string) {
	for {
		a, err := l.Accept()
		if err != nil {
			return
		}
		b, err := net.Dial("tcp", to)
		if err != nil {
			a.Close()
			continue
		}
		pipe := func(x, y net.Conn) { io.Copy(x, y); a.Close(); b.Close() }
		go pipe(a, b)
		go pipe(b, a)
	}
}

func (m *member) flags(url string) []string {
	state := map[bool]string{true: "new", false: "existing"}[m.NewCluster]
	a := []string{"--name=" + m.Name, "--data-dir=" + m.DataDir, "--listen-client-urls=" + url, "--advertise-client-urls=" + url,
		"--listen-peer-urls=" + m.PeerURLs.String(), "--initial-advertise-peer-urls=" + m.PeerURLs.String(),
		"--initial-cluster=" + m.InitialPeerURLsMap.String(), "--initial-cluster-state=" + state, "--bcrypt-cost=4",
		fmt.Sprint("--strict-reconfig-check=", m.StrictReconfigCheck)}
	set := func(name string, v, defaultValue interface{}) {
		if fmt.Sprint(v) != fmt.Sprint(defaultValue) {
			a = append(a, fmt.Sprintf("--%s=%v", name, v))
		}
	}
	set("quota-backend-bytes", m.QuotaBackendBytes, 0)
	set("max-txn-ops", m.MaxTxnOps, 128)
	set("max-request-bytes", m.MaxRequestBytes, 1572864)
	set("snapshot-count", m.SnapshotCount, etcdserver.DefaultSnapshotCount)
	set("experimental-snapshot-catchup-entries", m.SnapshotCatchUpEntries, etcdserver.DefaultSnapshotCatchUpEntries)
	set("auth-token", m.AuthToken, "simple")
	set("auth-token-ttl", m.TokenTTL, 0)
	set("force-new-cluster", m.ForceNewCluster, false)
	set("experimental-enable-lease-checkpoint", m.EnableLeaseCheckpoint, false)
	set("experimental-enable-lease-checkpoint-persist", m.LeaseCheckpointPersist, false)
	set("experimental-watch-progress-notify-interval", m.WatchProgressNotifyInterval, "0s")
	set("grpc-keepalive-min-time", m.keepAliveMinTime, "0s")
	for prefix, t := range map[string]*transport.TLSInfo{"": m.ClientTLSInfo, "peer-": m.PeerTLSInfo} {
		if t != nil {
			set(prefix+"cert-file", t.CertFile, "")
			set(prefix+"key-file", t.KeyFile, "")
			set(prefix+"trusted-ca-file", t.TrustedCAFile, "")
			set(prefix+"client-cert-auth", t.ClientCertAuth, false)
		}
	}
	return a
}

func (m *member) Launch() error {
	s := sharedServer
	if s == nil {
		s = &externalServer{Cfg: m.ServerConfig, exited: make(chan struct{})}
		fmt.Sscan(m.PeerURLs[0].Port(), &s.peerPort)
		if m.s != nil {
			s.id = m.s.id
		}
		at := port(s.peerPort + 1).Addr().String()
		s.cmd = exec.Command(os.Getenv("SERVER_BIN"), m.flags(tcpScheme(m.ClientTLSInfo)+"://"+at)...)
		s.cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Gid: uint32(s.peerPort)}}
		log, _ := os.OpenFile(os.Getenv("SERVER_LOG"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
		defer log.Close()
		s.cmd.Stdout, s.cmd.Stderr = log, log
		if err := s.cmd.Start(); err != nil {
			return err
		}
		go func() { s.cmd.Wait(); close(s.exited) }()
		waitUntil(time.Minute, func() bool {
			c, err := net.Dial("tcp", at)
			if err == nil {
				c.Close()
			}
			return err == nil || s.hasExited()
		})
		cred := insecure.NewCredentials()
		if m.ClientTLSInfo != nil {
			c, err := m.ClientTLSInfo.ClientConfig()
			if err != nil {
				return err
			}
			cred = credentials.NewTLS(c)
		}
		s.conn, _ = grpc.Dial(at, grpc.WithTransportCredentials(cred), grpc.WithConnectParams(grpc.ConnectParams{
			MinConnectTimeout: 20 * time.Second, Backoff: backoff.Config{BaseDelay: tickDuration, Multiplier: 1, MaxDelay: tickDuration}}))
	}
	// The suite would otherwise verify the data directory as one of etcd's.
	m.s, m.closed = s, true
	for _, l := range append([]net.Listener{m.grpcListener}, m.ClientListeners...) {
		if l := l; l != nil {
			go relay(l, port(s.peerPort+1).Addr().String())
			m.serverClosers = append(m.serverClosers, func() { l.Close() })
		}
	}
	if s.hasExited() {
		return fmt.Errorf("the server exited during startup")
	}
	return nil
}

func (c *cluster) Launch(t testutil.TB) {
	rest := c.Members
	if os.Getenv("ONE_NODE") != "" && len(rest) > 1 {
		m := rest[0]
		m.InitialPeerURLsMap = types.URLsMap{m.Name: m.PeerURLs}
		(&cluster{cfg: c.cfg, Members: rest[:1]}).Launch(t)
		sharedServer = m.s
		for _, m := range rest[1:] {
			m.Launch()
		}
		sharedServer = nil
		return
	}
	errs := make(chan error, len(rest))
	for _, m := range rest {
		go func(m *member) { errs <- m.Launch() }(m)
	}
	for range rest {
		if err := <-errs; err != nil {
			t.Fatalf("harness: %v", err)
		}
	}
	c.waitMembersMatch(t, c.HTTPMembers())
	c.waitLeader(t, rest)
}

func (s *externalServer) hasExited() bool {
	select {
	case <-s.exited:
		return true
	default:
		return false
	}
}

func oneSecond() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	time.AfterFunc(time.Second, cancel)
	return ctx
}

func (s *externalServer) Lead() uint64 {
	r, err := pb.NewMaintenanceClient(s.conn).Status(oneSecond(), &pb.StatusRequest{})
	if err != nil {
		return 0
	}
	s.id = types.ID(r.Header.MemberId)
	return r.Leader
}

func (s *externalServer) ID() types.ID {
	waitUntil(20*time.Second, func() bool { return s.id != 0 || s.hasExited() || s.Lead() != 0 })
	return s.id
}

func (s *externalServer) ReadyNotify() <-chan struct{} {
	ready := make(chan struct{})
	go func() {
		if waitUntil(time.Minute, func() bool { return s.Lead() != 0 }) {
			close(ready)
		}
	}()
	return ready
}

func (s *externalServer) Leader() types.ID            { return types.ID(s.Lead()) }
func (s *externalServer) StopNotify() <-chan struct{} { return s.exited }
func (s *externalServer) HardStop()                   { s.cmd.Process.Kill(); <-s.exited; s.conn.Close() }
func (s *externalServer) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	return pb.NewMaintenanceClient(s.conn).Alarm(ctx, r)
}

func (s *externalServer) servesReads() bool {
	_, err := pb.NewKVClient(s.conn).Range(oneSecond(), &pb.RangeRequest{Key: []byte("0")})
	return err == nil || strings.Contains(err.Error(), "user name is empty")
}

// editPartition adds or deletes the pairs of members whose packets partition.nft drops.
func editPartition(t testutil.TB, verb string, m *member, others []*member) {
	var pairs []string
	for _, o := range others {
		pairs = append(pairs, fmt.Sprintf("%d . %d, %[2]d . %[1]d", m.s.peerPort, o.s.peerPort))
	}
	if out, err := exec.Command("nft", verb+" element ip members blocked {"+strings.Join(pairs, ",")+"}").CombinedOutput(); err != nil {
		t.Logf("harness: nft: %v %s", err, out)
	}
}

func (m *member) InjectPartition(t testutil.TB, others ...*member)  { editPartition(t, "add", m, others) }
func (m *member) RecoverPartition(t testutil.TB, others ...*member) { editPartition(t, "delete", m, others) }
func (m *member) Pause()                                            { m.s.cmd.Process.Signal(syscall.SIGSTOP) }
func (m *member) Resume()                                           { m.s.cmd.Process.Signal(syscall.SIGCONT) }
func (m *member) WaitStarted(t testutil.TB)                         { <-m.s.ReadyNotify() }

func (c *cluster) waitMembersMatch(t testutil.TB, want []client.Member) {
	for _, m := range c.Members {
		if !waitUntil(40*time.Second, func() bool {
			r, err := pb.NewClusterClient(m.s.conn).MemberList(oneSecond(), &pb.MemberListRequest{})
			if err != nil {
				return m.s.hasExited()
			}
			for _, x := range r.Members {
				if x.IsLearner {
					return false
				}
			}
			return len(r.Members) == len(want)
		}) {
			t.Fatalf("harness: %s does not list %d voters", m.Name, len(want))
		}
	}
}

func (c *cluster) waitLeader(t testutil.TB, among []*member) (at int) {
	if !waitUntil(40*time.Second, func() bool {
		votes := map[uint64]bool{}
		for _, m := range among {
			if !m.s.hasExited() {
				votes[m.s.Lead()] = true
			}
		}
		for i, m := range among {
			if at = i; len(votes) == 1 && !votes[0] && !m.s.hasExited() && votes[uint64(m.s.id)] {
				return m.s.servesReads()
			}
		}
		return false
	}) {
		t.Fatal("harness: no leader")
	}
	return at
}

func (c *cluster) liveClient() pb.ClusterClient {
	for _, m := range c.Members {
		if !m.s.hasExited() {
			return pb.NewClusterClient(m.s.conn)
		}
	}
	panic("harness: no member is running")
}

func (c *cluster) addMemberByURL(t testutil.TB, _, peer string) error {
	_, err := c.liveClient().MemberAdd(context.Background(), &pb.MemberAddRequest{PeerURLs: []string{peer}})
	return err
}

func (c *cluster) removeMember(t testutil.TB, id uint64) error {
	if _, err := c.liveClient().MemberRemove(context.Background(), &pb.MemberRemoveRequest{ID: id}); err != nil {
		return err
	}
	var kept []*member
	for _, m := range c.Members {
		if uint64(m.s.ID()) == id {
			m.Terminate(t)
		} else {
			kept = append(kept, m)
		}
	}
	c.Members = kept
	c.waitMembersMatch(t, c.HTTPMembers())
	return nil
}

func (c *ClusterV3) waitMembersMatch(t testutil.TB) { <-c.Members[len(c.Members)-1].ReadyNotify() }

func reopenListener(t testutil.TB, l net.Listener) net.Listener {
	if _, ok := l.(port); ok {
		return l
	}
	return NewListenerWithAddr(t, l.Addr().String())
}
