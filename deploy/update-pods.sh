#!/bin/sh
# Restarts the pods of a Varve cluster that do not have the newest template, one at a time:
#
#     sh update-pods.sh NAME [OPTIONS OF KUBECTL, such as --namespace logs]
#
# It asks Kubernetes to evict each pod. The disruption budget refuses that while another pod is not
# ready. It is safe to interrupt this script, and to run it again.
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
    eviction="{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"$pod\"}}"
    if answer=$(echo "$eviction" | kubectl "$@" create -f - --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" 2>&1); then
      news="restarting $pod"
      break
    fi
    case $answer in
      *TooManyRequests* | *NotFound*) ;;
      *) echo "$answer" >&2; exit 1 ;;
    esac
  done
  say "$news"
  sleep 2
done
