apiVersion: apps/v1
kind: Deployment
metadata: { name: gallery, namespace: photos }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: gallery } }
  template:
    metadata: { labels: { app: gallery } }
    spec:
      containers:
        - name: gallery
          image: nginx:1.27.5
          ports: [{ name: http, containerPort: 80 }]
          volumeMounts: [{ name: library, mountPath: /usr/share/nginx/html }]
      volumes:
        - { name: library, persistentVolumeClaim: { claimName: library } }
---
apiVersion: v1
kind: Service
metadata: { name: gallery, namespace: photos }
spec:
  selector: { app: galery } # The mistake that castle doctor finds.
  ports: [{ port: 80, targetPort: http }]
