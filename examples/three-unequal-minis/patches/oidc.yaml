cluster:
  apiServer:
    extraArgs:
      oidc-issuer-url: https://id.example.org
      oidc-client-id: cli
