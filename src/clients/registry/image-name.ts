import { CastleError } from "../../support/errors/castle-error.ts";
import { tryCall } from "../../support/try-call.ts";

/** An image without tag and digest. As in Docker, a name without a host, such as `example/blog`, means Docker Hub. */
export interface ImageName {
  /** docker.io, or a host with port where it is not the default. */
  readonly registry: string;
  readonly repository: string;
}

const HUB = "docker.io";
const REPOSITORY = /^[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*(?:\/[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*)*$/;
const HOST = /^[a-z0-9](?:[-a-z0-9.]*[a-z0-9])?(?::[0-9]{1,5})?$/i;

/** The unchecked parts of an image reference, such as `a.lan:5000/b:tag@sha256:…`. */
export interface ReferenceParts {
  readonly name: string;
  readonly tag?: string;
  readonly digest?: string;
}

export function splitReference(text: string): ReferenceParts {
  const at = text.indexOf("@");
  const named = at < 0 ? text : text.slice(0, at);
  const digest = at < 0 ? {} : { digest: text.slice(at + 1) };
  // A colon before the last slash is that of a port.
  const colon = named.indexOf(":", named.lastIndexOf("/") + 1);
  if (colon < 0) return { name: named, ...digest };
  return { name: named.slice(0, colon), tag: named.slice(colon + 1), ...digest };
}

/** The registry of a name or reference, which is not checked: `localhost/web:1` is on localhost, `example/web` on docker.io. */
export function findRegistry(text: string): string {
  const host = findHost(text)?.toLowerCase() ?? HUB;
  return host === "index.docker.io" || host === "registry-1.docker.io" ? HUB : host;
}

function findHost(text: string): string | undefined {
  // Without a dot or a port, the first word is a namespace at Docker Hub.
  return /^([^/]*[.:][^/]*|localhost)\//.exec(text)?.[1];
}

/** @throws CastleError image/reference-invalid */
export function parseImageName(text: string): ImageName {
  const [host, registry] = [findHost(text), findRegistry(text)];
  const named = host === undefined ? text : text.slice(host.length + 1);
  const repository = registry === HUB && !named.includes("/") ? `library/${named}` : named;
  if (!HOST.test(registry) || !REPOSITORY.test(repository)) {
    throw new CastleError("image/reference-invalid", {
      message: `"${text}" is not a valid image name: expected registry/repository or a Docker Hub name`,
      hint: "omit the tag and digest, for example registry.lan/example/blog",
    });
  }
  return { registry, repository };
}

/** Whether two names mean the same image. An invalid name matches nothing. */
export function isSameImage(one: string, other: string): boolean {
  return canonical(one) !== undefined && canonical(one) === canonical(other);
}

function canonical(text: string): string | undefined {
  const name = tryCall(() => parseImageName(text));
  return name && `${name.registry}/${name.repository}`;
}

/** The key for this image's login in a kubelet's credentials file. Docker Hub has one key for all images. */
export function pullScope({ registry, repository }: ImageName): string {
  return registry === HUB ? "https://index.docker.io/v1/" : `${registry}/${repository}`;
}

/** Where a registry's API answers. On the loopback it needs no certificate, as with Docker. */
export function registryEndpoint(registry: string, isPlain = isLoopback(registry)): string {
  return registry === HUB ? "https://registry-1.docker.io" : `${isPlain ? "http" : "https"}://${registry}`;
}

function isLoopback(registry: string): boolean {
  return /^(?:localhost|127(?:\.[0-9]+){3}|\[::1\])(?::[0-9]+)?$/.test(registry);
}
