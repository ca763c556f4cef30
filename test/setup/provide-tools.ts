import { delimiter, dirname, isAbsolute } from "node:path";
import type { HostContext } from "../../src/cluster/context/context.ts";
import { assertRoot } from "../../src/cluster/hypervisor/lab.ts";
import { goCacheOptions, planRequiredParts } from "../../src/cluster/tools/parts.ts";
import { assertNoProblems, checkKernel, collectProblems } from "../../src/cluster/hypervisor/preflight.ts";
import { ensureTerraform } from "../../src/cluster/hypervisor/prerequisites.ts";
import { findTerraform } from "../../src/cluster/tools/programs.ts";
import { applyPlan } from "../../src/parts/builder.ts";
import {
  buildTools,
  dataDiskTools,
  ensureTools,
  labTools,
  unpackTools,
} from "../../src/parts/tool-requirements.ts";
import { reportBuild } from "../fixtures/build-parts.ts";
import { fakeTerminal } from "../fixtures/cli-context.ts";
import { canRunLab, partsStore, proxmoxPartsStore } from "../fixtures/parts.ts";
import { ROOT, type Suite } from "../suite.ts";

/** What the tests of labs call, and their Debian packages. */
const TEST_TOOLS = Object.entries({
  bzip2: "bzip2",
  curl: "curl",
  iptables: "iptables",
  jq: "jq",
  modprobe: "kmod",
  nft: "nftables",
  openssl: "openssl",
  "ssh-keygen": "openssh-client",
  zstd: "zstd",
}).map(([name, fromPackage]) => ({ name, package: fromPackage }));

/** This machine, with a copy of the environment, because vitest.config.ts turns downloads off. */
export function openHost(): HostContext {
  return fakeTerminal({
    cwd: ROOT,
    env: { ...process.env },
    uid: process.getuid?.() ?? -1,
    report: reportBuild,
  }).context;
}

/** Checks that this machine can run the suites, and installs what they lack. @throws CastleError with every problem */
export async function provideTools(suites: readonly Suite[], host = openHost()): Promise<void> {
  const hasLab = suites.some(({ sets }) => sets !== undefined);
  if (hasLab) {
    const kernel = await checkKernel(partsStore.part("node-rootfs").version);
    assertNoProblems([...(await collectProblems(() => assertRoot(host))), ...kernel]);
  }
  if (!canRunLab) return;
  // vip-warden and the tests' HTTPS probe are always compiled, so Go is needed even if all other parts are downloaded.
  const go = await buildTools([partsStore.part("vip-warden")], partsStore.modules);
  const forLabs = hasLab ? [...labTools, ...dataDiskTools, ...TEST_TOOLS, ...go] : [];
  await ensureTools([...forLabs, ...suites.flatMap(({ tools = [] }) => tools)], true);
  if (!hasLab && !suites.some(({ parts }) => parts?.includes("terraform-provider-proxmox"))) return;
  await ensureTerraform(host, true);
  // Some tests call the program without castle.
  const { command } = await findTerraform(host);
  if (isAbsolute(command)) process.env["PATH"] += `${delimiter}${dirname(command)}`;
}

export function listParts({ sets, parts = [] }: Suite): readonly string[] {
  // The shared cluster helpers query etcd directly, but no set includes its client.
  return sets === undefined ? parts : [...partsStore.defaultParts(sets), ...parts, "etcdctl"];
}

/** Downloads the missing parts that upstream provides, and compiles the others, as `npm start` does. */
export async function downloadParts(suite: Suite, host: HostContext): Promise<void> {
  for (const [store, names] of [
    [partsStore, listParts(suite)],
    [proxmoxPartsStore, ["talosctl"]],
  ] as const) {
    const plan = await planRequiredParts(host, store, names);
    await ensureTools([...unpackTools, ...(await buildTools(plan.builds, store.modules))], true);
    await applyPlan(store, plan, { report: host.report, env: host.env, ...goCacheOptions(host) });
  }
}
