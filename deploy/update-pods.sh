#!/bin/sh
# Restarts the pods of a Varve cluster that do not have the newest template, one at a time:
#
#     sh update-pods.sh NAME [OPTIONS OF KUBECTL, such as --namespace logs]
#
# It evicts a ready pod only while `varve cluster health` succeeds. The disruption budget refuses any
# eviction while another pod is not ready. It is safe to interrupt this script, and to run it again.
set -eu

[ $# -gt 0 ] || { echo 'usage: sh update-pods.sh NAME [OPTIONS OF KUBECTL]' >&2; exit 2; }
name=$1
shift
# Without the budget every eviction would be granted.
namespace=$(kubectl "$@" get poddisruptionbudget "$name" -o 'jsonpath={.metadata.namespace}')
pods="app.kubernetes.io/name=varve,app.kubernetes.io/instance=$name"

said=
say() {
  [ "$1" = "$said" ] || echo "$1"
  said=$1
}

# Evicts $pod, unless the budget refuses that. The arguments are the options of kubectl.
evict() {
  eviction="{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"$pod\"}}"
  answer=$(echo "$eviction" | kubectl "$@" create -f - --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" 2>&1) && return
  case $answer in
    *TooManyRequests* | *NotFound*) return 1 ;;
    *) echo "$answer" >&2; exit 1 ;;
  esac
}

# A probe judges only its own node, and the budget knows nothing of a voter without a pod.
is_healthy() {
  # The newest version may know of more problems.
  new=$(kubectl "$@" get pods -l "$pods,controller-revision-hash=$revision" -o 'jsonpath={.items[*].metadata.name}')
  asked=${new:-$pod}
  answer=$(kubectl "$@" exec "${asked%% *}" -c varve -- varve cluster health 2>&1) && return
  case $answer in
    *'(Forbidden)'*) echo "$answer" >&2; exit 1 ;;
  esac
  news="waiting until varve cluster health succeeds:
$answer"
  return 1
}

while :; do
  state=$(kubectl "$@" get statefulset "$name" -o \
    'jsonpath={.metadata.generation}/{.status.observedGeneration}/{.status.updateRevision}/{.spec.replicas}/{.status.updatedReplicas}')
  IFS=/ read -r generation observed revision replicas updated <<END
$state
END
  if [ "$generation" != "$observed" ]; then
    sleep 1
    continue
  fi
  old=$(kubectl "$@" get pods -l "$pods,controller-revision-hash!=$revision" -o 'jsonpath={.items[*].metadata.name}')
  if [ -z "$old" ] && [ "$updated" = "$replicas" ]; then
    kubectl "$@" wait pods -l "$pods" --for condition=Ready --timeout 24h
    exit
  fi
  news='waiting until all other pods are ready'
  for pod in $old; do
    ready=$(kubectl "$@" get pod "$pod" --ignore-not-found -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}')
    # Health fails because of a pod that is down, and the update may be its cure.
    [ "$ready" != True ] || is_healthy "$@" || continue
    if evict "$@"; then
      news="restarting $pod"
      break
    fi
  done
  say "$news"
  sleep 2
done
