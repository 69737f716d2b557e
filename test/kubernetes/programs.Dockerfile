# Programs that the end-to-end tests run in pods: kube-apiserver and kube-controller-manager, which keep their state in a cluster under
# test, a Prometheus that scrapes it, etcd's Go client, and an etcd that is left. The build context is the folder with the programs.
FROM docker.io/library/node:24-bookworm-slim
COPY etcd kube-apiserver kube-controller-manager kubeload prometheus /usr/local/bin/
