import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { prefetchProvider } from "../../src/clients/machines/proxmox/provider-install.ts";
import { PROVIDER } from "../../src/clients/machines/proxmox/render.ts";
import { Terraform } from "../../src/clients/machines/proxmox/terraform.ts";
import { locateTerraform } from "../../src/clients/machines/terraform-program.ts";
import { part } from "../fixtures/parts.ts";
import { testCastle } from "./infra-castle.ts";
import { startProxmox } from "./infra-hypervisor.ts";

const castle = testCastle({ nodes: testCastle().nodes.slice(0, 3) });
const program = await locateTerraform();

afterEach(() => vi.unstubAllEnvs());

async function start() {
  const proxmox = await startProxmox(await part("terraform-provider-proxmox"));
  onTestFinished(() => proxmox.lab.remove());
  return proxmox;
}

it("a cluster whose lab was removed is created again from the old state, without warnings", async () => {
  const [first, second] = await Promise.all([start(), start()]);
  await first.terraform(castle).apply();
  const terraform = first.terraform(castle, second.connection);
  expect((await terraform.apply()).creates).toHaveLength(6);
  expect(first.events.filter(({ type }) => type === "warning")).toEqual([]);
  expect(await terraform.plan()).toMatchObject({ clean: true });
});

it.each(["Proxmox", "a lab"])("%s moves on from the provider that an earlier castle pinned", async (kind) => {
  const { directory, connection, cliConfig, terraform } = await start();
  await terraform(castle).init();
  for (const name of [".terraform.lock.hcl", "main.tf.json"]) {
    const text = await readFile(join(directory, name), "utf8");
    await writeFile(join(directory, name), text.replaceAll(PROVIDER.version, "0.100.0"));
  }
  // A Proxmox cluster has no CLI configuration of castle's.
  vi.stubEnv("TF_CLI_CONFIG_FILE", cliConfig);
  const options = { directory, program, report: () => undefined, ...(kind === "a lab" && { cliConfig }) };
  if (kind === "a lab") await prefetchProvider(options);
  expect((await new Terraform({ ...options, castle, connection }).plan()).creates).toHaveLength(6);
});
