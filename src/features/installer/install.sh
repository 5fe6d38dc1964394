#!/bin/sh
# Installs the holdfast command of the server that sent this script, for the current user.
#
#   curl -fsSL https://secrets.example.com/install.sh | sh -s -- --help
#
# All of it is one compound command. A shell runs nothing of that before it has read the closing
# brace on the last line, so a copy that was cut short does nothing.
{
set -eu
# Root installs for every user, also under a strict umask. The user's settings stay private.
umask 022

# The node fills in these values. Each line of `files` has a platform, a checksum and a name.
version='' server='' grpc_port='' files=''

usage() {
  cat <<END
Installs the holdfast command, version $version.

  --server URL    the server's address (default: ${server:-none})
  --ca-file FILE  the server's private CA, in PEM (default: CURL_CA_BUNDLE)
  --prefix DIR    install into DIR/bin and DIR/lib (default: ~/.local, or /usr/local for root)
END
}

say() { printf '%s\n' "$*"; }
has() { command -v "$1" >/dev/null 2>&1; }

fail() {
  say "holdfast installer: $*" >&2
  exit 1
}

read_options() {
  ca_file=${CURL_CA_BUNDLE:-} prefix=''
  while [ $# -gt 0 ]; do
    case $1 in
      -h | --help) usage && exit 0 ;;
      --server=* | --ca-file=* | --prefix=*) option=${1%%=*} value=${1#*=} ;;
      --server | --ca-file | --prefix)
        option=$1 value=${2:-}
        [ $# -eq 1 ] || shift
        ;;
      *) fail "There is no option $1. The options are --server, --ca-file and --prefix." ;;
    esac
    shift
    [ -n "$value" ] || fail "$option needs a value."
    case $option in
      --server) server=${value%/} ;;
      --ca-file) ca_file=$value ;;
      --prefix) prefix=$value ;;
    esac
  done
}

check_server() {
  [ -n "$server" ] || fail "The server does not know the name under which you reached it." \
    "Name it with: sh -s -- --server https://HOST"
  authority=${server#https://}
  case $authority in
    "$server" | '' | *[!][A-Za-z0-9._:-]*)
      fail "The server's address must be like https://secrets.example.com, without a path."
      ;;
    *]) host=$authority ;;
    *) host=${authority%:*} ;;
  esac
}

# Root gets a folder that is on the PATH, because a job in a container cannot start a new shell.
# But a command that was put there in another way may be the one that runs a node, so it stays.
is_system_wide() {
  [ "$(id -u)" = 0 ] && ! is_github_job && [ -w /usr/local/bin ] || return 1
  case :$PATH: in *:/usr/local/bin:*) ;; *) return 1 ;; esac
  case $(readlink /usr/local/bin/holdfast) in /usr/local/lib/holdfast/cli-*) return 0 ;; esac
  [ ! -e /usr/local/bin/holdfast ]
}

is_github_job() {
  [ "${GITHUB_ACTIONS:-}" = true ] && [ -n "${GITHUB_PATH:-}" ] && [ -n "${GITHUB_ENV:-}" ]
}

choose_folders() {
  if [ -z "$prefix" ] && is_system_wide; then prefix=/usr/local; fi
  [ -n "$prefix${HOME:-}" ] || fail "HOME is not set. Name a folder with: sh -s -- --prefix DIR"
  prefix=${prefix:-$HOME/.local}
  case $prefix in /*) ;; *) prefix=$PWD/$prefix ;; esac
  # A line break would add a line to GITHUB_PATH, and a colon would split the PATH.
  case $prefix in *[[:cntrl:]:]*) fail "The folder $prefix cannot be on the PATH." ;; esac
  bin=$prefix/bin lib=$prefix/lib/holdfast
  [ ! -d "$bin/holdfast" ] || fail "$bin/holdfast is a folder. Remove it, or use --prefix."
  # The download is on the file system of its final place, so that a rename completes it.
  { mkdir -p "$bin" "$lib" && work=$(mktemp -d "$lib/download.XXXXXX"); } ||
    fail "Cannot write to $prefix. Free some space, or name another folder with --prefix."
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' HUP INT TERM
}

fail_to_write() {
  fail "Cannot write to $1. The disk may be full: free some space, and run the installer again."
}

check_tools() {
  has curl || fail "It needs curl."
  has sha256sum || has shasum || has openssl || fail "It needs sha256sum, shasum or openssl."
}

checksum_of() {
  if has sha256sum; then
    digest=$(sha256sum <"$1")
  elif has shasum; then
    digest=$(shasum -a 256 <"$1")
  else
    digest=$(openssl dgst -sha256 -r <"$1")
  fi
  say "${digest%% *}"
}

# The file may be a pipe, which can be read only once.
copy_ca() {
  [ -n "$ca_file" ] || return 0
  { [ -r "$ca_file" ] && [ ! -d "$ca_file" ]; } || fail "Cannot read the CA file $ca_file."
  cat <"$ca_file" >"$work/ca.pem" || fail_to_write "$lib"
}

find_platform() {
  case $(uname -s) in Linux) os=linux ;; Darwin) os=darwin ;; *) os=$(uname -s) ;; esac
  case $(uname -m) in
    x86_64 | amd64) arch=x64 ;;
    aarch64 | arm64) arch=arm64 ;;
    *) arch=$(uname -m) ;;
  esac
  # Under Rosetta, uname reports the emulated processor.
  if [ "$os" = darwin ] && [ "$(sysctl -n hw.optional.arm64 2>&1)" = 1 ]; then arch=arm64; fi
  platform=$os-$arch
  # The executables for Linux need glibc.
  case $(ldd --version 2>&1) in *musl*) platform=$platform-musl ;; esac
}

# Sets `checksum` and `name` to those of the server's file for a platform, if it has one.
find_file() {
  # shellcheck disable=SC2086 # The node writes only words that have no special characters.
  set -- "$1" $files
  wanted=$1
  shift
  while [ $# -gt 0 ]; do
    checksum=$2 name=$3
    [ "$1" != "$wanted" ] || return 0
    shift 3
  done
  return 1
}

has_supported_node() {
  case $(node --version 2>/dev/null) in
    v2[6-9].* | v[3-9][0-9].*) ;;
    *) return 1 ;;
  esac
}

# A .curlrc may name a proxy, so it applies. But it cannot turn the verification off.
request() {
  set -- --silent --show-error --no-insecure --no-location --proto =https --globoff \
    --connect-timeout 20 --speed-limit 1000 --speed-time 60 \
    --write-out '%{http_code}' --output "$work/$name" "$url"
  [ -z "$ca_file" ] || set -- --cacert "$work/ca.pem" "$@"
  curl "$@" 2>"$work/error"
}

# Three failures are retried, each within its own limit. A node that is busy responds with 429, and
# a fleet behind one address may have to wait for minutes. A node of another version responds with
# 404, as happens behind a load balancer during an upgrade. A node that restarts cuts the download.
download() {
  url=$server/install/$checksum/$name waited=0 misses=0 cuts=0
  say "Downloading $name from $server"
  while :; do
    code=0
    status=$(request) || code=$?
    case $code:$status in
      0:200) break ;;
      *:429) wait_for_turn ;;
      *:404 | *:50[234]) note_miss ;;
      0:* | 22:*) fail "The server responded with the status $status to $url." ;;
      23:*) fail_to_write "$lib" ;;
      51:* | 60:* | 77:*)
        fail "Cannot verify the certificate of $server. If its CA is private, name that with:" \
          "sh -s -- --ca-file FILE"
        ;;
      *) note_cut ;;
    esac
  done
  [ "$(checksum_of "$work/$name")" = "$checksum" ] ||
    fail "The download of $name has the wrong checksum, so it was not installed." \
      "Something between you and the server may have changed it."
}

# The pause depends on the download's random folder, so that a fleet does not return in step.
wait_for_turn() {
  [ "$waited" -lt 900 ] || fail "The server has been busy for 15 minutes. Try again later."
  [ "$waited" -gt 0 ] || say "The server is busy with other downloads. Waiting for a turn."
  noise=$(say "$work $$ $waited" | cksum)
  pause=$((1 + ${noise%%[!0-9]*} % (waited < 20 ? 4 : 12)))
  waited=$((waited + pause))
  sleep "$pause"
}

note_miss() {
  misses=$((misses + 1))
  [ "$misses" -lt 60 ] || fail "No node at $server has sent $name (status $status)." \
    "If the server is being upgraded, run the installer again."
  [ $((misses % 5)) -ne 0 ] || sleep 1
}

note_cut() {
  cuts=$((cuts + 1))
  [ "$cuts" -lt 7 ] ||
    fail "The download of $name was cut short or could not start: $(cat "$work/error")"
  sleep "$cuts"
}

runs() {
  printed=$("$1/holdfast" --version 2>&1 </dev/null) && case $printed in
    "$version" | "$version"[[:space:]]* | *[[:space:]]"$version") ;;
    *) false ;;
  esac
}

unpack_executable() {
  mv "$work/$name" "$1/holdfast" && chmod +x "$1/holdfast"
}

# Unless `--` comes first, Node.js reads the file of `run --env-file` itself, and applies its
# NODE_OPTIONS to Holdfast. BusyBox's env cannot pass that argument.
unpack_javascript() {
  { has tar && has gzip; } || fail "It needs tar and gzip to unpack $name."
  tar -xzof "$work/$name" -C "$1" && ln -s dist/bundled/holdfast.cjs "$1/holdfast" || return 1
  /usr/bin/env -S 'node --version' >/dev/null 2>&1 || return 0
  entry=$(cat "$1/holdfast") && say "#!/usr/bin/env -S node --${entry#*node}" >"$1/holdfast"
}

# Each download gets a folder of its own, so a command that is running keeps its files. Sets
# `folder`, and fails if the command does not run on this machine.
prepare() {
  folder=$lib/cli-$checksum
  ! runs "$folder" || return 0
  download
  new=$work/$checksum
  { mkdir "$new" && "$1" "$new"; } || fail_to_write "$lib"
  runs "$new" || return 1
  # Another installer may have finished in the meantime.
  runs "$folder" || { rm -rf "$folder" && mv "$new" "$folder"; } || fail_to_write "$lib"
}

prepare_command() {
  find_platform
  problem="The server has no executable for $platform"
  if find_file "$platform"; then
    ! prepare unpack_executable || return 0
    problem="The executable does not run here as version $version ($printed)"
    case $printed in *libatomic*)
      has_supported_node || fail "The executable needs the library libatomic. Install it, as" \
        "with \"apt-get install libatomic1\" or \"dnf install libatomic\", and run this again."
      ;;
    esac
  fi
  find_file javascript || fail "$problem, and the server lacks the command as JavaScript."
  has_supported_node || fail "$problem, and this machine has no supported Node.js." \
    "Install Node.js 26 or later, or ask the server's operator for an executable."
  prepare unpack_javascript ||
    fail "$problem, and the command does not run with Node.js as version $version ($printed)."
}

# Sets `kept_ca`. The name depends on the contents, so no file that a profile names is changed.
keep_ca() {
  kept_ca=''
  [ -n "$ca_file" ] || return 0
  kept_ca=$1/holdfast-ca-$(checksum_of "$work/ca.pem").pem
  replace_file "$kept_ca" <"$work/ca.pem"
}

replace_file() {
  (umask 077 && mkdir -p "${1%/*}") && cat >"$1.$$" && mv -f "$1.$$" "$1" && return 0
  rm -f "$1.$$"
  return 1
}

# `holdfast login` reads this file (src/cli/core/installed-from.ts). The command works without it.
remember_server() {
  case ${XDG_CONFIG_HOME:-} in
    /*) settings=$XDG_CONFIG_HOME/holdfast ;;
    *) settings=${HOME:+$HOME/.config/holdfast} ;;
  esac
  [ -n "$settings" ] && keep_ca "$settings/ca" &&
    printf '%s\n' "$server" "${kept_ca##*/}" | replace_file "$settings/installed-from"
}

# A variable that the workflow has set itself stays as it is.
configure_github_job() {
  keep_ca "${RUNNER_TEMP:-$lib}" || fail_to_write "${RUNNER_TEMP:-$lib}"
  say "$bin" >>"$GITHUB_PATH"
  [ -n "${HOLDFAST_ENDPOINT:-}" ] || say "HOLDFAST_ENDPOINT=$host:$grpc_port" >>"$GITHUB_ENV"
  if [ -n "$kept_ca" ] && [ -z "${HOLDFAST_CA_FILE:-}" ]; then
    say "HOLDFAST_CA_FILE=$kept_ca" >>"$GITHUB_ENV"
  fi
}

replace_command() {
  previous=$(readlink "$bin/holdfast") || previous=''
  if ! { ln -sf "$folder/holdfast" "$bin/.holdfast.$$" &&
    mv -f "$bin/.holdfast.$$" "$bin/holdfast"; }; then
    fail_to_write "$bin"
  fi
}

# The copy that was just replaced may still be running, so it stays until a later installation.
remove_old_copies() {
  touch "$folder"
  for old in "$lib"/cli-* "$lib"/download.*; do
    [ "$old/holdfast" != "$previous" ] || touch -c "$old"
    [ -z "$(find "$old" -prune -mtime +6 2>/dev/null)" ] || rm -rf "$old"
  done
}

say_next_steps() {
  found=$(command -v holdfast) || found=''
  if [ "$(readlink "$found")" != "$folder/holdfast" ]; then
    [ -z "$found" ] || say "Another copy comes first on your PATH: $found"
    say "Put it on your PATH, here and in your shell's start-up file:"
    say "  export PATH='$(say "$bin" | sed "s/'/'\\\\''/g")':\"\$PATH\""
  fi
  if [ -z "$settings" ]; then
    say "To sign in, run: holdfast login $server${ca_file:+ --ca-file FILE}"
  elif [ -e "$settings/profiles.json" ]; then
    say "Your logins are unchanged. If none is for this server, run: holdfast login $server --profile NAME"
  else
    say "To sign in to $server, run: holdfast login"
  fi
}

read_options "$@"
check_server
check_tools
choose_folders
copy_ca
prepare_command
if is_github_job; then configure_github_job; else remember_server 2>/dev/null || settings=''; fi
replace_command
say "Installed holdfast $version as $bin/holdfast"
remove_old_copies || true
is_github_job || say_next_steps
}
