// Replaces the embedded etcd of Kubernetes' storage tests with a process that has the same methods.
package testserver

import (
	"net"
	"os"
	"os/exec"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
)

type externalServer struct {
	Server *externalServer
	cmd    *exec.Cmd
	url    string
	ready     chan struct{}
	errs   chan error
}

func startExternalServer(c *embed.Config) (*externalServer, error) {
	u, peer := c.ListenClientUrls[0], c.ListenPeerUrls[0].String()
	args := []string{"--name", c.Name, "--data-dir", c.Dir, "--listen-client-urls", u.String(), "--advertise-client-urls", u.String(),
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", c.InitialCluster,
		"--unsafe-no-fsync", "--heartbeat-interval", "20", "--election-timeout", "200"}
	if d := c.ExperimentalWatchProgressNotifyInterval; d != 0 {
		args = append(args, "--experimental-watch-progress-notify-interval", d.String())
	}
	if t := c.ClientTLSInfo; t.CertFile != "" {
		args = append(args, "--cert-file", t.CertFile, "--key-file", t.KeyFile, "--trusted-ca-file", t.TrustedCAFile)
	}
	server := &externalServer{cmd: exec.Command(os.Getenv("SERVER_BIN"), args...), url: u.String(), ready: make(chan struct{}), errs: make(chan error)}
	server.Server = server
	log, _ := os.OpenFile(os.Getenv("SERVER_LOG"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	defer log.Close()
	server.cmd.Stdout, server.cmd.Stderr = log, log
	if err := server.cmd.Start(); err != nil {
		return nil, err
	}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(25 * time.Millisecond) {
		if s, err := net.Dial("tcp", "127.0.0.1:"+u.Port()); err == nil {
			s.Close()
			close(server.ready)
			break
		}
	}
	return server, nil
}

func (server *externalServer) Stop()                        { server.cmd.Process.Kill(); server.cmd.Wait() }
func (server *externalServer) Close()                       { server.Stop(); close(server.errs) }
func (server *externalServer) Err() <-chan error            { return server.errs }
func (server *externalServer) ReadyNotify() <-chan struct{} { return server.ready }
func (server *externalServer) Cluster() *externalServer            { return server }
func (server *externalServer) ClientURLs() []string         { return []string{server.url} }
