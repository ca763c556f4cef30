import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { mediaTypes } from "../../../src/clients/registry/descriptor.ts";
import { RegistryClient } from "../../../src/clients/registry/registry-client.ts";
import { pushRelease } from "../../../src/features/publish/delivery/registry-push.ts";
import type { PackedRelease } from "../../../src/features/publish/release.ts";
import { Secret } from "../../../src/support/secret.ts";
import { packedRelease } from "../../fixtures/packed-release.ts";
import { VENDORS, type VendorRules, VendorRegistry } from "../../fixtures/vendor-registry.ts";

const REPOSITORY = "tazlab/blog";
const SITE = { name: "blog", host: "blog.tazlab.net", image: `registry.lan/${REPOSITORY}` };

let folder: string;
/** One of its layers is larger than what GHCR takes in a chunk. */
let packed: PackedRelease;
let registry: VendorRegistry | undefined;
let warnings: string[];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-vendors-"));
  const photo = randomBytes(5 * 1024 * 1024).toString("base64");
  const pages = { "index.html": "<h1>Quorum</h1>", "photo.txt": photo };
  packed = await packedRelease(folder, { site: SITE.name, commit: "1".repeat(40), pages });
});
afterAll(() => rm(folder, { recursive: true, force: true }));
beforeEach(() => {
  warnings = [];
});
afterEach(() => registry?.close());

async function open(rules: VendorRules): Promise<VendorRegistry> {
  registry = await new VendorRegistry(rules).open();
  return registry;
}

function client({ endpoint }: VendorRegistry, password = "right", attempts = 5): RegistryClient {
  const credentials = { username: "tazlab", password: new Secret(password) };
  return new RegistryClient({ endpoint, attempts, login: async () => ({ credentials, source: "a test" }) });
}

function push(to: VendorRegistry, release: PackedRelease) {
  const delivery = {
    registry: client(to),
    image: { registry: "registry.lan", repository: REPOSITORY },
    site: SITE,
    report: (event: { type: string; message?: string }) => {
      if (event.type === "warning") warnings.push(event.message ?? "");
    },
    signal: new AbortController().signal,
  };
  return pushRelease(delivery, release, { mountFrom: "tazlab/base" });
}

function listed(at: VendorRegistry, tag: string): unknown {
  return JSON.parse(at.manifests.get(tag)?.bytes.toString() ?? "null");
}

describe("a release is pushed completely to a registry like", () => {
  it.each(["ghcr", "ecr", "google", "hub"] as const)("%s", async (vendor) => {
    const to = await open(VENDORS[vendor]);
    await client(to).checkWritable(REPOSITORY);
    const pushed = await push(to, packed);
    expect(pushed.uploaded.bytes).toBeGreaterThan(5 * 1024 * 1024);
    expect(await client(to).digest(REPOSITORY, packed.tag)).toBe(packed.digest);
    expect(to.requests.filter(({ method }) => method === "PATCH")).toEqual([]);
    // Run again it finds its tag, and moves nothing.
    expect(await push(to, packed)).toMatchObject({ written: false });
  });

  it("one that accepts only images, without its SBOM and with a warning", async () => {
    const to = await open(VENDORS.google);
    const { warnings: refused } = await push(to, packed);
    expect(refused).toEqual([expect.stringMatching(/without the SBOM, .*MANIFEST_INVALID/)]);
    expect(warnings).toEqual(refused);
  });
});

describe("the SBOM", () => {
  it("is added to the image's referrers index, with its type", async () => {
    const to = await open(VENDORS.ghcr);
    const tag = packed.digest.replace(":", "-");
    const signature = {
      mediaType: mediaTypes.manifest,
      digest: `sha256:${"a".repeat(64)}`,
      size: 2,
      artifactType: "application/vnd.dev.cosign.artifact.sig.v1+json",
      annotations: { by: "somebody" },
    };
    const bytes = Buffer.from(
      JSON.stringify({ schemaVersion: 2, mediaType: mediaTypes.index, manifests: [signature] }),
    );
    to.manifests.set(tag, { type: mediaTypes.index, bytes });
    await push(to, packed);
    const sbom = { ...packed.sbom, artifactType: "text/spdx+json" };
    expect(listed(to, tag)).toMatchObject({ manifests: [signature, sbom] });
    expect(warnings).toEqual([]);
  });

  it("needs no index tag if the registry has a referrers API", async () => {
    const to = await open(VENDORS.ecr);
    await push(to, packed);
    expect(to.manifests.has(packed.digest.replace(":", "-"))).toBe(false);
    expect(to.manifests.has(packed.sbom.digest)).toBe(true);
  });
});

describe("Docker Hub", () => {
  it("does not count tag lookups as pulls, and an exhausted limit is reported once with a fix", async () => {
    const to = await open(VENDORS.hub);
    await push(to, packed);
    const asking = client(to);
    for (let questions = 0; questions < 10; questions += 1) await asking.digest(REPOSITORY, packed.tag);
    await asking.manifest(REPOSITORY, packed.tag);
    await asking.manifest(REPOSITORY, packed.tag);
    const before = to.requests.length;
    await expect(asking.manifest(REPOSITORY, packed.tag)).rejects.toMatchObject({
      code: "image/registry-busy",
      hint: expect.stringContaining("docker login"),
    });
    expect(to.requests.length - before).toBe(1);
  });

  it("reports why it refuses: a wrong password, or a login without push access", async () => {
    const to = await open(VENDORS.hub);
    await expect(client(to, "wrong").checkWritable(REPOSITORY)).rejects.toMatchObject({
      code: "image/registry-refused",
      message: expect.stringContaining("incorrect username or password"),
    });
    const requestCount = to.requests.length;
    await expect(client(to).checkWritable("library/nginx")).rejects.toMatchObject({
      code: "image/registry-refused",
      message: expect.stringContaining("denied repository:library/nginx:pull,push"),
    });
    // One token is enough to know.
    expect(to.requests.length - requestCount).toBe(3);
  });
});

it("a repository that must be created first is reported as missing", async () => {
  const to = await open(VENDORS.ecr);
  await expect(client(to).checkWritable("tazlab/other")).rejects.toMatchObject({
    code: "image/not-found",
    hint: expect.stringContaining("create tazlab/other"),
  });
});
