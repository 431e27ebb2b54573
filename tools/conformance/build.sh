#!/usr/bin/env bash
# usage: build.sh DESTINATION NAME=PACKAGE...
# Downloads Go and the sources of etcd and Kubernetes from Debian sid, and compiles the tests of each
# Go package into DESTINATION/bin/NAME.test. It needs 2 GB of temporary space, and installs nothing.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
destination=$1
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/packages" "$destination"/{bin,src}
sid() { "$here/../lib/apt-sid.sh" "$work/apt" "$@"; }

# The excluded libraries are large, and no test imports them.
packages=$(
  sid install -y --no-install-recommends --print-uris \
    golang-go golang-k8s-apiserver-dev golang-etcd-server-dev golang-github-stretchr-testify-dev |
    awk '/^\047/ { sub(/_.*/, "", $2); print $2 }' |
    grep -E '^golang-(.*-dev|[0-9.]+-(go|src))$' |
    grep -vE 'aws|azure|google-(api|cloud)-dev|circl|lz4|nats|gonum|mongo'
)
cd "$work/packages"
# shellcheck disable=SC2086
sid download $packages etcd-server etcd-client
for package in *.deb; do dpkg-deb -x "$package" "$work/root"; done

GOROOT=$(echo "$work"/root/usr/lib/go-1.*)
export GOROOT GOPATH=$work/root/usr/share/gocode GOCACHE=$work/cache XDG_CONFIG_HOME=$work/config
export GO111MODULE=off CGO_ENABLED=0 GOTOOLCHAIN=local GOPROXY=off GOFLAGS='' GOGC=400
"$GOROOT/bin/go" telemetry off
"$here/patch.sh" "$GOPATH/src"

cd "$GOPATH/src"
for suite in "$@"; do
  # The tests mostly wait, so optimising them would only slow down the build.
  "$GOROOT/bin/go" test -c -vet=off '-gcflags=all=-N -l -dwarf=false' '-ldflags=-s -w' \
    -o "$destination/bin/${suite%%=*}.test" "${suite#*=}"
  cp -a --parents "${suite#*=}" "$destination/src"
done
cp -a --parents go.etcd.io/etcd/tests/fixtures "$destination/src"
cp "$work"/root/usr/bin/etcd{ctl,utl} "$destination/bin"
cp "$work/root/usr/bin/etcd" "$destination/bin/real-etcd"
