#!/bin/sh
# A program for `isthmus cutover --switch-address`, for an HAProxy that is set up as in haproxy.cfg. It needs socat.
#
# HAPROXY_SOCKETS      the admin sockets of all instances, separated by spaces
# HAPROXY_STATE_FILES  the `server-state-file` of each instance, in the same order
# HAPROXY_BACKEND      the name of the `listen` or `backend` section
set -eu
sockets=${HAPROXY_SOCKETS:-/run/haproxy/admin.sock}
state_files=${HAPROXY_STATE_FILES:-/var/lib/haproxy/pulsar.state}
backend=${HAPROXY_BACKEND:-pulsar}
to=${1:-}

fail() {
  echo "$0: $1" >&2
  exit 1
}

ask() {
  echo "$1" | socat -t 10 - "UNIX-CONNECT:$socket"
}

# HAProxy answers a command with a text only if it has failed.
change() {
  answer=$(ask "$1")
  [ -z "$answer" ] || fail "$socket: $1: $answer"
}

# Prints the servers whose names begin with $1. With $2, it prints only those in that state; 2 means running.
servers() {
  ask "show servers state $backend" | awk -v backend="$backend" -v start="$1" -v state="${2:-}" \
    '$2 == backend && index($4, start) == 1 && (state == "" || $6 == state) { print $4 }'
}

# Stores the states of the servers. Otherwise a reload would lead the clients back to the source.
store_states() {
  set -- $state_files
  for socket in $sockets; do
    [ $# -gt 0 ] || fail "$socket: HAPROXY_STATE_FILES names no file for this instance"
    ask "show servers state" > "$1.new" && mv "$1.new" "$1" || fail "$socket: cannot write the state file $1"
    shift
  done
}

case $to in
  closed | source | destination) ;;
  *) fail "the argument is \"$to\", and must be closed, source or destination" ;;
esac

for socket in $sockets; do
  for side in source destination; do
    [ -n "$(servers $side)" ] || fail "$socket: found no server in $backend whose name begins with $side"
  done
done

# A file that cannot be written stops the program before it changes anything.
store_states

# All instances close before one opens, so that the address never leads to both clusters.
for socket in $sockets; do
  for side in source destination; do
    [ $side != "$to" ] || continue
    for server in $(servers $side); do
      change "set server $backend/$server state maint"
      change "shutdown sessions server $backend/$server"
    done
  done
done
store_states
[ "$to" != closed ] || exit 0

for socket in $sockets; do
  for server in $(servers "$to"); do
    change "set server $backend/$server state ready"
  done
done
store_states

# A server with health checks runs only when it has passed them.
waited=0
for socket in $sockets; do
  until [ -n "$(servers "$to" 2)" ]; do
    [ $((waited += 1)) -le 30 ] || fail "$socket: no server of the $to is running after 30 s"
    sleep 1
  done
done
