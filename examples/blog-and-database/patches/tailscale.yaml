# Enter your key, and encrypt this file with sops before you commit it. castle decrypts it.
apiVersion: v1alpha1
kind: ExtensionServiceConfig
name: tailscale
environment:
  - TS_AUTHKEY=replace-me
