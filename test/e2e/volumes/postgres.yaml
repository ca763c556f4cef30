apiVersion: v1
kind: Namespace
metadata: { name: db }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: postgres, namespace: db }
spec:
  selector: { matchLabels: { app: postgres } }
  template:
    metadata:
      labels: { app: postgres }
      annotations:
        castle.dev/backup-before: |
          pg_dumpall -f /data/dump.sql
          kill -STOP $(head -1 $PGDATA/postmaster.pid)
          for pid in $(grep -lsx postgres /proc/*/comm | cut -d/ -f3); do kill -STOP $pid || true; done
        castle.dev/backup-after: kill -CONT -1
    spec:
      # Process 1 cannot be paused.
      shareProcessNamespace: true
      containers:
        - name: postgres
          image: debian-postgres:17
          command: [sh, -ec, "[ -d $PGDATA ] || initdb; rm -f $PGDATA/postmaster.pid; exec postgres -k /tmp"]
          env: [{ name: PGDATA, value: /data/pg }]
          securityContext: { runAsUser: 999, runAsGroup: 999 }
          lifecycle: { preStop: { exec: { command: [pg_ctl, stop] } } }
          volumeMounts: [{ name: data, mountPath: /data }]
        - name: root
          image: debian-postgres:17
          command: [sleep, infinity]
          env: [{ name: PGHOST, value: 127.0.0.1 }]
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 500Mi } } }
