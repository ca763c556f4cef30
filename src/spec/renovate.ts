/**
 * The comment above each version in castle.yaml, which tells Renovate where to find new releases. Kubernetes follows the
 * kubelet image of Talos, which is published after the release and is what a node needs.
 */
export const RENOVATE_COMMENTS = {
  talos: "# renovate: datasource=github-releases depName=siderolabs/talos",
  kubernetes: "# renovate: datasource=docker depName=ghcr.io/siderolabs/kubelet",
} as const;
