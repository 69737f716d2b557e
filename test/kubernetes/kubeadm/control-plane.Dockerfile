# Takes the place of the three images of Kubernetes. The build context is the folder with the built programs.
FROM scratch
COPY kube-apiserver kube-controller-manager kube-scheduler /bin/
# Processors are scarcer than memory.
ENV PATH=/bin GOGC=400
