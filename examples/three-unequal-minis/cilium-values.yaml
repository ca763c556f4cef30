bgpControlPlane: { enabled: true }
# Needs the CustomResourceDefinitions of Gateway API: add their file to network.bootstrap.manifests.
gatewayAPI: { enabled: true }
