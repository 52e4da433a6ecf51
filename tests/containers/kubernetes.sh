#!/usr/bin/env bash
# Starts the API server of Kubernetes within engine.sh. It validates and stores objects; nothing runs their pods.
set -euo pipefail
[[ ${KUBECONFIG-} == /run/kubeconfig ]] || { echo "Run this within engine.sh." >&2 && exit 2; }
cd "$(mktemp -d)"

token=$(openssl rand -hex 16)
echo "$token,tests,tests,system:masters" >tokens
openssl ecparam -name prime256v1 -genkey -noout -out key
etcd &>etcd.log &
kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 192.0.2.1 \
    --cert-dir . --token-auth-file tokens --service-cluster-ip-range 10.96.0.0/24 --service-account-issuer tests \
    --service-account-key-file key --service-account-signing-key-file key &>server.log &

kubectl config set-cluster tests --server https://127.0.0.1:6443 --insecure-skip-tls-verify
kubectl config set-credentials tests --token "$token"
kubectl config set-context tests --cluster tests --user tests
kubectl config use-context tests
ask() { curl -fsk -o /dev/null -H "Authorization: Bearer $token" "https://127.0.0.1:6443/$1"; }
until ask readyz && ask api/v1/namespaces/default; do
    kill -0 $! || { cat server.log && exit 1; }
    sleep 0.2
done
kubectl label namespace default pod-security.kubernetes.io/warn=restricted
