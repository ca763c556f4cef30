import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test, vi } from "vitest";
import { castle, fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { UpstreamMirror } from "../../../test/fixtures/upstream-mirror.ts";
import { openParts } from "./parts.ts";
import { selectParts } from "../../features/parts/select-parts.ts";

const cwd = fileURLToPath(new URL("../../../examples/rack", import.meta.url));

test("a Proxmox cluster's parts always include talosctl and kubectl", async () => {
  const { context } = fakeTerminal({ cwd });
  const { names } = await selectParts(context, { all: false });
  expect(names).toEqual(["talosctl", "kubectl"]);
});

test("a lab with Talos 1.13 serves the sandbox image of the official Talos, and of castle's build", async () => {
  const store = openParts(fakeTerminal({ cwd }).context, { talos: "v1.13.9", kubernetes: "v1.36.8" });
  vi.spyOn(store, "resolveOptional").mockResolvedValue("layout");
  const images = (await store.images()).filter(({ repository }) => repository === "registry.k8s.io/pause");
  expect(images.map(({ tag }) => tag).sort()).toEqual(["3.10", "3.10.1", "3.10.2"]);
});

test("parts pull without a castle.yaml asks for all that examples/lab downloads, and for OpenTofu if Terraform is missing", async () => {
  const empty = await mkdtemp(join(tmpdir(), "castle-pull-"));
  const mirror = await UpstreamMirror.start();
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    mirror.close();
    await rm(empty, { recursive: true });
  });
  const env = {
    HOME: empty,
    CASTLE_PARTS: empty,
    CASTLE_MIRROR: mirror.url,
    CASTLE_DEBIAN_MIRROR: mirror.url,
  };
  const listRequests = async (...flags: readonly string[]) => {
    await castle({ cwd: empty, env }, "parts", "pull", ...flags);
    return mirror.requests.splice(0).map((request) => request.path);
  };
  vi.stubEnv("PATH", empty);
  const needed = await listRequests("-f", join(cwd, "../lab/castle.yaml"));
  expect(needed.join()).toMatch(/traefik/);
  expect(needed.join()).toMatch(/opentofu/);
  expect(await listRequests()).toEqual(expect.arrayContaining(needed));
});
