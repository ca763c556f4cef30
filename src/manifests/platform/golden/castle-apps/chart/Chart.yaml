apiVersion: v2
name: castle-apps
description: Creates a Flux Kustomization for each application's folder.
version: 1.0.0
dependencies:
  - { name: apps, version: "*", repository: "file://../../../apps" }
