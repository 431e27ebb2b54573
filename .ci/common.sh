# Shared by .ci/run and .ci/nightly. Each defines a function `part_NAME` for every name in `parts`,
# and calls `run_parts "$@"`. A failure does not stop the run, whose last line is "N passed, N failed".
export CI=1 NO_COLOR=1

passed=0
failures=()
background_names=()
background_pids=()
scratch=$(mktemp -d "${TMPDIR:-/tmp}/doozer-ci.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
export DOOZER_CODE_CACHE=$scratch/code-cache

step() {
  local name=$1 began=$SECONDS
  shift
  printf '\n=== %s\n+ %s\n' "$name" "$*"
  if "$@"; then
    passed=$((passed + 1))
    printf -- '--- ok: %s (%d s)\n' "$name" "$((SECONDS - began))"
  else
    failures+=("$name")
    printf -- '--- FAILED: %s (%d s)\n' "$name" "$((SECONDS - began))"
  fi
}

# Like `step`, but runs the program on the CPU time that the following steps leave idle, and reports
# it at the end. The program must not depend on time, use ports, or change files that others read.
background_step() {
  local log=$scratch/background-${#background_pids[@]}.log
  printf '\n=== %s (started in the background)\n' "$1"
  background_names+=("$1")
  shift
  printf '+ %s\n' "$*" >"$log"
  nice -n 19 "$@" >>"$log" 2>&1 &
  background_pids+=("$!")
}

await_background_step() {
  local status=0
  wait "${background_pids[$1]}" || status=$?
  cat "$scratch/background-$1.log"
  return "$status"
}

# Runs the named parts, or all of them.
run_parts() {
  local part i
  [ "$#" -gt 0 ] || set -- "${parts[@]}"
  for part in "$@"; do
    if ! declare -F "part_$part" >/dev/null; then
      printf 'unknown part "%s"; the parts are: %s\n' "$part" "${parts[*]}" >&2
      exit 2
    fi
  done
  printf 'node %s, npm %s, %s CPUs\n' "$(node --version)" "$(npm --version)" "$(nproc)"
  tree_state >"$scratch/before"
  step 'install and build' node tools/build.mjs
  for part in "$@"; do "part_$part"; done
  for i in "${!background_pids[@]}"; do step "${background_names[i]}" await_background_step "$i"; done
  step 'working tree is unchanged' check_tree_unchanged

  printf '\n'
  if [ "${#failures[@]}" -gt 0 ]; then printf 'failed: %s\n' "${failures[@]}"; fi
  printf '%d passed, %d failed\n' "$passed" "${#failures[@]}"
  [ "${#failures[@]}" -eq 0 ]
}

# Prints the state of the working tree, which CI must not change.
tree_state() {
  git status --porcelain=v1 --untracked-files=all
  git diff
}

check_tree_unchanged() {
  tree_state | diff -u "$scratch/before" -
}

# Installs Debian packages. Some of them would start a service, unless policy-rc.d forbids it.
install_debian() (
  [ "$(dpkg-query -W -f '${db:Status-Status}\n' "$@" 2>&1 | sort -u)" != installed ] || exit 0
  export DEBIAN_FRONTEND=noninteractive
  policy=/usr/sbin/policy-rc.d
  if [ ! -e "$policy" ]; then
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' >"$policy" && chmod +x "$policy" || exit 1
  fi
  apt-get update -qq && apt-get install -y -qq --no-install-recommends "$@" >/dev/null
)

# usage: install_conda NAME PACKAGE...; the programs are then in $scratch/NAME/bin.
install_conda() {
  local directory=$scratch/$1
  shift
  [ -d "$directory/bin" ] || micromamba create -y -q -p "$directory" -c conda-forge "$@"
}

# The real programs that the tests compare with or run against.
install_test_programs() {
  install_debian chromium-headless-shell prometheus nghttp2-client haproxy etcd-server etcd-client \
    python3-etcd3 python3-etcd3gw iproute2 curl openssl procps gpg gpg-agent gpgv xz-utils \
    zsh fish man-db mandoc pebble lego e2fsprogs nginx-light python3 firefox-esr &&
    install_conda minio minio-server || return 1
  PATH=$PATH:/usr/sbin:$scratch/minio/bin
}
