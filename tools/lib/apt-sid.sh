#!/usr/bin/env bash
# usage: apt-sid.sh DIRECTORY ARGUMENT...
# Runs apt-get against Debian sid, from the mirror that this machine uses. Its state is in DIRECTORY,
# so the machine's own sources and packages stay as they are.
set -euo pipefail
state=$1
shift

sid() {
  apt-get -qq -o Dir::Etc::sourcelist="$state/sources.list" -o Dir::Etc::sourceparts=/nonexistent \
    -o Dir::State="$state" -o Dir::State::status="$state/status" -o Dir::Cache="$state" \
    -o APT::Sandbox::User=root "$@"
}

find_mirror() {
  apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p
}

if [ ! -e "$state/updated" ]; then
  [ -n "$(find_mirror)" ] || apt-get update -qq
  mkdir -p "$state"/{lists,archives}/partial
  : >"$state/status"
  printf 'deb %s sid main\n' "$(find_mirror)" >"$state/sources.list"
  sid update --error-on=any
  touch "$state/updated"
fi
sid "$@"
