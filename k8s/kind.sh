#!/usr/bin/env bash
# `make kind`: from a checkout to a trading group on kind, with simulated traders, Prometheus and Grafana.
#
# The script prints each command before it runs it, so that the reader learns the real ones. Every step can be repeated.
# A second call therefore continues after a failure, and updates the cluster after a change of the sources.
#
# BUILD_OPTIONS has further options for `docker build`.
set -euo pipefail
cd "$(dirname "$0")/.."

cluster=orderbook  # the name in kind-config.yaml
context=kind-$cluster
kubectl="kubectl --context $context"
trading="$kubectl -n trading"

run() {
  printf '\n$ %s\n' "$1"
  eval "$1" || { echo "This command failed. Remove the cause, and run make kind again to continue." >&2; exit 1; }
}

check_programs() {
  local entry missing=
  for entry in \
    "docker   https://docs.docker.com/get-started/get-docker/" \
    "kind     https://kind.sigs.k8s.io/docs/user/quick-start/#installation" \
    "kubectl  https://kubernetes.io/docs/tasks/tools/" \
    "helm     https://helm.sh/docs/intro/install/"; do
    command -v "${entry%% *}" >/dev/null || missing+=$'\n'"  $entry"
  done
  [ -z "$missing" ] || { echo "make kind needs these programs, which are not on the PATH:$missing" >&2; exit 1; }
  docker info >/dev/null || { echo "Docker does not answer. Start it, and check that your user may use it." >&2; exit 1; }
}

create_cluster() {
  if [[ $'\n'$(kind get clusters 2>/dev/null)$'\n' == *$'\n'$cluster$'\n'* ]]; then
    run "kind export kubeconfig --name $cluster"
  else
    run "kind create cluster --config kind-config.yaml"
  fi
}

# Kubernetes replaces a pod only if the name of its image changes. So the tag is a checksum of the image's layers.
load_image() {
  run "docker build ${BUILD_OPTIONS:+$BUILD_OPTIONS }-t orderbook:dev ."
  tag=dev-$(docker image inspect --format '{{.RootFS.Layers}}' orderbook:dev | cksum | cut -d ' ' -f 1)
  local image=docker.io/library/orderbook:$tag  # how Kubernetes completes the name; podman would put localhost/ before it
  run "docker tag orderbook:dev $image"
  run "kind load docker-image --name $cluster $image"
}

install_operator() {
  run "helm upgrade --install orderbook-operator charts/orderbook-operator --kube-context $context \\
    -n orderbook-system --create-namespace --set image.tag=$tag --wait \\
    || { $kubectl -n orderbook-system describe pods; false; }"
}

# Nothing waits for these pods. Their images are downloaded while the group starts.
start_monitoring() {
  run "$kubectl kustomize --load-restrictor LoadRestrictionsNone k8s/monitoring \\
    | $kubectl apply --server-side --force-conflicts -f -"
}

# The node port is the one that kind-config.yaml forwards from this machine.
create_group() {
  run "$kubectl create namespace trading --dry-run=client -o yaml | $kubectl apply -f -"
  run "$trading apply -f k8s/orderbook.yaml"
  run "$trading patch obg eth --type merge \\
    -p '{\"spec\": {\"service\": {\"type\": \"NodePort\", \"nodePort\": 30443}}}'"
  run "$trading wait --for=condition=Ready obg/eth --timeout=5m \\
    || { $trading describe obg eth; false; }"
}

# The plugin that creates the token runs in the operator's pod, so that this machine needs no Python.
start_traders() {
  run "token=\$($kubectl -n orderbook-system exec deployment/orderbook-operator -- \\
    kubectl-orderbook token eth -n trading --subject traders --role trader --ttl 30d)"
  run "$trading create secret generic traders-token --from-literal=token=\"\$token\" \\
    --dry-run=client -o yaml | $trading apply -f -"
  run "sed 's/orderbook:dev/orderbook:$tag/' k8s/traders.yaml | $trading apply -f -"
  run "$trading rollout status deployment/traders --timeout=5m"
}

print_next_steps() {
  cat <<END

The group eth is running, and simulated traders trade on it.

  Grafana       http://127.0.0.1:30300/   opens when its image has been downloaded
  Prometheus    http://127.0.0.1:30900/
  trading page  https://127.0.0.1:30443/  your browser warns, because the group has its own certificate authority

The page asks for a token. Install the plugin "kubectl orderbook" (it needs Python 3.11 or newer), and create one:

  make plugin && . .venv/bin/activate
  kubectl orderbook token eth --subject alice --ttl 12h -n trading --context $context

Keep Grafana open, and try these:

  # Place an order.
  kubectl orderbook place eth buy ETH/USDC 0.1 market --trader alice -n trading --context $context

  # Delete the leader's pod. Another member takes over, and trading continues.
  leader=\$($trading get obg eth -o 'jsonpath={.status.leader}')
  $trading delete pod \$leader

  # Scale to five members. The new ones catch up, and then vote.
  $trading scale obg eth --replicas 5
  $trading get obg eth --watch

make kind-delete deletes the cluster.
END
}

check_programs
create_cluster
load_image
install_operator
start_monitoring
create_group
start_traders
print_next_steps
