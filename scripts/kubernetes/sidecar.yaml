# A store that loses its data with its container, listed after a sidecar. Only a kill of the right
# container shows the loss.
apiVersion: v1
kind: Pod
metadata: { name: forgetful, labels: { app: forgetful } }
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - { name: sidecar, image: "localhost/busybox:test" }
    - name: etcd
      image: localhost/etcd:test
      command:
        - etcd
        - --data-dir=/tmp/member
        - --listen-peer-urls=http://127.0.0.1:2380
        - --listen-client-urls=http://0.0.0.0:2379
        - --advertise-client-urls=http://127.0.0.1:2379
      ports: [{ containerPort: 2379 }]
      readinessProbe: { tcpSocket: { port: 2379 }, periodSeconds: 1 }
