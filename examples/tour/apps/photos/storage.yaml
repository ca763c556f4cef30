apiVersion: v1
kind: Namespace
metadata: { name: photos }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: library, namespace: photos }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 200Gi } }
