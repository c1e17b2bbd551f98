#!/bin/sh
# A program for `isthmus cutover --switch-address`, for a Kubernetes Service.
#
# This program was never run against Kubernetes. Try all three arguments with a test client before you rely on it.
#
# The Service selects Pulsar proxies: the pods with the label `pulsar-side=source` or `pulsar-side=destination`. A new selector ends
# no open connection, so `closed` also deletes the pods of the source, and their Deployment or StatefulSet replaces them.
# Give that label only to proxies that serve this address alone. Never give it to brokers, or to proxies that isthmus uses.
#
# PULSAR_NAMESPACE  the Kubernetes namespace of the Service and the proxies
# PULSAR_SERVICE    the name of the Service
set -eu
namespace=${PULSAR_NAMESPACE:-pulsar}
service=${PULSAR_SERVICE:-pulsar-clients}
to=${1:-}

fail() {
  echo "$0: $1" >&2
  exit 1
}

kube() {
  kubectl --namespace "$namespace" "$@"
}

# Prints the pods that get the new connections of the Service.
ready() {
  kube get endpointslices --selector "kubernetes.io/service-name=$service" \
    --output 'jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}'
}

is_switched() {
  pods=$(ready) || return 1
  if [ "$to" = closed ]; then
    [ -z "$pods" ]
    return
  fi
  [ -n "$pods" ] || return 1
  for pod in $pods; do
    [ "$(kube get pod "$pod" --output 'jsonpath={.metadata.labels.pulsar-side}')" = "$to" ] || return 1
  done
}

case $to in
  closed | source | destination) ;;
  *) fail "the argument is \"$to\", and must be closed, source or destination" ;;
esac

# No pod has the label `pulsar-side=closed`.
kube patch service "$service" --type json \
  --patch "[{\"op\": \"replace\", \"path\": \"/spec/selector\", \"value\": {\"pulsar-side\": \"$to\"}}]" >/dev/null

waited=0
until is_switched; do
  [ $((waited += 1)) -le 60 ] || fail "the endpoints of $service do not show \"$to\" after a minute"
  sleep 1
done

[ "$to" != closed ] || kube delete pods --selector pulsar-side=source --grace-period 1 --timeout 30s >/dev/null
