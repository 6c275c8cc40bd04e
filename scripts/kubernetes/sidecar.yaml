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
      command: [sh, -c]
      args:
        - >-
          rm -rf /data/member;
          exec etcd --data-dir /data/member --listen-peer-urls http://127.0.0.1:2380
          --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://127.0.0.1:2379
      volumeMounts: [{ name: data, mountPath: /data }]
      ports: [{ containerPort: 2379 }]
      readinessProbe: { tcpSocket: { port: 2379 }, periodSeconds: 1 }
  volumes: [{ name: data, emptyDir: { medium: Memory } }]
