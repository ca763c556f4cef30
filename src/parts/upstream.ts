import type { HostPlatform } from "../support/architecture.ts";
import type { Part, PartSource } from "./part.ts";

export interface OfficialImage {
  readonly kind: "image";
  readonly host: string;
  readonly repository: string;
  readonly tag: string;
  /** The path of the program that is the part. Without it, the part is the image or all of its files. */
  readonly program?: string;
}

export interface ReleaseFile {
  readonly kind: "file";
  readonly url: string;
  /** URL of the file's SHA-256, alone or in a list as `sha256sum` writes it. */
  readonly checksums: string;
  /** The path of the program, if the file is an archive. */
  readonly program?: string;
}

/** Where the makers of a part publish it. */
export type Upstream =
  | OfficialImage
  | ReleaseFile
  | Extract<PartSource, { kind: "module-files" | "vm-image" }>;

/** Undefined if the part is not published, in which case castle always builds it. */
export function findUpstream(part: Part, host: HostPlatform): Upstream | undefined {
  const { source, version } = part;
  if (source.kind === "module-files" || source.kind === "vm-image") return source;
  if (source.kind === "release" && source.file !== undefined) return { kind: "file", ...source.file };
  if (source.kind === "node-rootfs") return describeImage("ghcr.io/siderolabs/talos", version);
  if (source.kind !== "image") return findProgram(part, host);
  return source.recipe.own === true ? undefined : describeImage(source.recipe.repository, version);
}

function findProgram({ name, version }: Part, { os, architecture }: HostPlatform): Upstream | undefined {
  const number = version.slice(1);
  const onGitHub = (repository: string, file: string, checksums: string): ReleaseFile => {
    const release = `https://github.com/${repository}/releases/download/${version}`;
    return { kind: "file", url: `${release}/${file}`, checksums: `${release}/${checksums}` };
  };
  const asZip = [`${name}_${number}_${os}_${architecture}.zip`, `${name}_${number}_SHA256SUMS`] as const;
  switch (name) {
    case "talosctl":
      return onGitHub("siderolabs/talos", `talosctl-${os}-${architecture}`, "sha256sum.txt");
    case "kubectl": {
      const url = `https://dl.k8s.io/release/${version}/bin/${os}/${architecture}/kubectl`;
      return { kind: "file", url, checksums: `${url}.sha256` };
    }
    case "helm": {
      const url = `https://get.helm.sh/helm-${version}-${os}-${architecture}.tar.gz`;
      return { kind: "file", url, checksums: `${url}.sha256sum`, program: `${os}-${architecture}/helm` };
    }
    case "hugo": {
      const platform = os === "darwin" ? "darwin-universal.pkg" : `${os}-${architecture}.tar.gz`;
      const file = `hugo_extended_${number}_${platform}`;
      return { ...onGitHub("gohugoio/hugo", file, `hugo_${number}_checksums.txt`), program: name };
    }
    case "tofu":
      return { ...onGitHub("opentofu/opentofu", ...asZip), program: name };
    case "terraform-provider-proxmox":
      return { ...onGitHub(`bpg/${name}`, ...asZip), program: `${name}_${version}` };
    case "restic":
      // The releases are compressed with bzip2, which macOS always has and Linux may lack.
      return os === "darwin"
        ? {
            ...onGitHub("restic/restic", `restic_${number}_${os}_${architecture}.bz2`, "SHA256SUMS"),
            program: name,
          }
        : { ...describeImage("docker.io/restic/restic", number), program: "usr/bin/restic" };
    case "runc":
      return onGitHub("opencontainers/runc", `runc.${architecture}`, "runc.sha256sum");
    case "registry":
      return { ...describeImage("docker.io/library/registry", number), program: "bin/registry" };
    case "pebble":
      return { ...describeImage("ghcr.io/letsencrypt/pebble", number), program: "app" };
    case "coredns":
      return { ...describeImage("registry.k8s.io/coredns/coredns", version), program: name };
    case "kube-apiserver":
      return { ...describeImage(`registry.k8s.io/${name}`, version), program: `usr/local/bin/${name}` };
    case "etcd":
    case "etcdctl":
      return { ...describeImage("registry.k8s.io/etcd", number), program: `usr/local/bin/${name}` };
    default:
      return undefined;
  }
}

function describeImage(name: string, tag: string): OfficialImage {
  const slash = name.indexOf("/");
  return { kind: "image", host: name.slice(0, slash), repository: name.slice(slash + 1), tag };
}
