apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: { name: photos, namespace: flux-system }
spec:
  interval: 10m
  path: ./apps/photos
  prune: true
  sourceRef: { kind: GitRepository, name: flux-system }
