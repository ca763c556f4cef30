import { expect, it } from "vitest";
import { parseSpec } from "../../../spec/parse.ts";
import { preserveReleases } from "./manifests.ts";

const parsed = parseSpec("castle: fortress\nhypervisor: lab\ngitops: {}\n", "castle.yaml");
if ("problems" in parsed) throw new Error("the spec has problems");
const kept = preserveReleases(parsed.castle);
const put = (wanted: string, there: string) =>
  Buffer.from(kept.put(Buffer.from(wanted), Buffer.from(there))).toString();

const digest = `sha256:${"ab".repeat(32)}`;
const PLACEHOLDER = "image: castle.local/placeholder:v1\nreplicas: 3\n";
const live = `image: registry.lan/fortress/blog:blog-0123456789ab@${digest}\n`;

it("a new rendering keeps only the released image from the existing manifests", () => {
  expect(put(PLACEHOLDER, `${live}replicas: 2\n`)).toBe(`${live}replicas: 3\n`);
});

it("the placeholder image stays until the first release", () => {
  expect(put(PLACEHOLDER, "image: castle.local/placeholder:v1\nreplicas: 2\n")).toBe(PLACEHOLDER);
  expect(put(PLACEHOLDER, "image: somebody.else/blog:blog-0123456\n")).toBe(PLACEHOLDER);
});

it("releases are preserved only in the sites' manifests", () => {
  expect(
    ["sites/site-blog.yaml", "traefik/deployment.yaml", "sites/kustomization.yaml"].map(kept.isIn),
  ).toEqual([true, false, true]);
});
