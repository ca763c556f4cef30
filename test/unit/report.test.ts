import { appendFile, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { status } from "@grpc/grpc-js";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { createCommand } from "../../src/cli/output.ts";
import { withApi } from "../../src/clients/kubernetes/api.ts";
import { withProxmox } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { getVersion } from "../../src/clients/talos/machine.ts";
import { labFoldersFor } from "../../src/cluster/context/context.ts";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { approveReportFile, writeReport } from "../../src/features/report/write-report.ts";
import { machineNames } from "../../src/lab/machine/names.ts";
import { Secret } from "../../src/support/secret.ts";
import { createSelfSigned } from "../../src/support/sign-certificate.ts";
import { TestLab } from "../contract/hypervisor/lab.ts";
import { castle, fakeTerminal } from "../fixtures/cli-context.ts";
import { connectedNodes } from "../fixtures/talos/connected.ts";
import { streamMessages } from "../fixtures/talos/fake-castle.ts";
import { fakeNode, talosconfig } from "../fixtures/talos/node.ts";
import { refusal, StubApi } from "../fixtures/stub-api.ts";
import { freePort } from "../fixtures/free-ports.ts";

/** None has the form of a credential, so only its source gives it away. */
const KNOWN = { stored: "plumcake", nested: "gooseberry", variable: "marmalade", token: "rhubarb-pie" };
const SECRETS = [
  ...Object.values(KNOWN),
  Buffer.from(KNOWN.stored).toString("base64"),
  "k3x9ab.0123456789abcdef",
  "AGE-SECRET-KEY-1QQPLANTED",
  "Zk8qP2vX7mR4tY9wB3nL6cH1",
];
const NAMES = [
  "10.77.3.211",
  "10.77.3.1",
  "203.0.113.9",
  "2001:db8:77::5",
  "fe80::be24:11ff:fe00:1",
  "BC:24:11:AA:BB:CC",
  "nas.miller.family",
  "Printer.Miller.Lan",
  "gandalf",
  "saruman",
  "rivendell",
  "codeforge",
  "annika",
  "bertil",
  "cecilia",
  "dagmar",
  "millercorp",
  "eskil@mail.example",
];
const PLANTED = [...SECRETS, ...NAMES].join(" and ");

const connect = connectedNodes();
let proxmox: TestLab;
let cwd: string;

const describeTerminal = () => ({
  cwd,
  env: {
    ...fakeTerminal({ cwd }).context.env,
    USER: "annika",
    PROXMOX_VE_API_TOKEN: proxmox.token,
    AWS_SECRET_ACCESS_KEY: KNOWN.variable,
  },
});
const run = (line: string) => castle(describeTerminal(), ...line.split(" "));
const load = () => loadCastle(fakeTerminal(describeTerminal()).context, "castle.yaml");
const readReport = () => readFile(join(cwd, "report.md"), "utf8");
const findPlanted = (text: string) =>
  [...SECRETS, ...NAMES, "miller", cwd].filter((word) => text.toLowerCase().includes(word.toLowerCase()));

async function report(): Promise<string> {
  expect(await run("doctor --report report.md")).toMatchObject({ exit: 0, stderr: "" });
  return readReport();
}

/** Runs work that throws as a command of the cluster. @returns what it prints */
async function fail(work: () => Promise<unknown>, args = ["up"]): Promise<string> {
  const { context, stderr } = fakeTerminal({ ...describeTerminal(), args });
  const command = createCommand<{ file: string }, []>(async ({ report: emit }) => {
    emit({ type: "started", id: "boot", title: "Boot rivendell-cp-1" });
    emit({ type: "finished", id: "boot", milliseconds: 1_200, detail: PLANTED });
    await work();
    throw new Error("the work has not failed");
  });
  await command.call(context, { file: "castle.yaml" });
  return stderr();
}

async function writeSpec(hypervisor: string): Promise<void> {
  await writeFile(
    join(cwd, "castle.yaml"),
    `castle: rivendell
hypervisor: ${hypervisor}
network: { cidr: 10.77.3.0/24, gateway: 10.77.3.1 }
nodes: { controlPlanes: { count: 1, from: 10.77.3.211 }, workers: { count: 0 } }
gitops: { repository: "ssh://cecilia@codeforge/dagmar/fleet.git" }
`,
  );
}

beforeAll(async () => {
  const token = { id: "bertil@millercorp!ci", secret: new Secret(KNOWN.token) };
  proxmox = await TestLab.start({ hosts: ["gandalf", "saruman"], token });
});
afterAll(() => proxmox.remove());
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-report-"));
  await writeSpec(
    `{ proxmox: { endpoint: "${proxmox.connection.endpoint}", node: gandalf, insecure: true } }`,
  );
  await openSecretStore(await load()).put({
    "value-SMTP": new Secret(KNOWN.stored),
    "backup-credentials": new Secret(JSON.stringify({ secretAccessKey: KNOWN.nested })),
  });
  return () => rm(cwd, { recursive: true });
});

test("an unexpected error points to the report, which has no planted secret or name", async () => {
  const args = ["app", "add", "web", "--env", "A=quince", "--env=B=quince", "--", "quince"];
  expect(await fail(() => Promise.reject(new TypeError(`cannot read ${cwd}/x: ${PLANTED}`)), args)).toContain(
    "castle doctor --report report.md",
  );
  const text = await report();
  expect(findPlanted(text)).toEqual([]);
  expect(text).toContain("$ castle app add web --env A=*** --env=B=*** -- …");
  expect(text).toMatch(/TypeError: cannot read folder-1\/x.*\[command\/unexpected\]/);
  expect(text).toContain("report.test.ts:");
  expect(text).toContain("| Boot node-1 | passed | 1.2 |");
  expect(text).toMatch(/Proxmox VE \d.*, hosts: 2\nStorage local-lvm: lvmthin\nStorage local: dir/);
  for (const file of ["report.md", ".castle/rivendell/failure.json"])
    expect((await stat(join(cwd, file))).mode & 0o777).toBe(0o600);
});

test("a name has one placeholder everywhere, and castle's own words stay", async () => {
  const words =
    "hypervisor.proxmox.endpoint in castle.yaml, VM.Config.Disk, apps.k8s.io, v1.13.9, 12:30:45, lookup failed: file:///opt/a.js";
  await fail(() => Promise.reject(new Error(`10.77.3.211:50000 via 10.77.3.1 on GANDALF. Check ${words}`)));
  const text = await report();
  const [, gateway] = /gateway (address-\d)/.exec(text) ?? [];
  const [, address, host] = /node-1: controlplane at (address-\d), VM \d+ on (host-\d)/.exec(text) ?? [];
  expect(address).not.toBe(gateway);
  expect(text).toContain(`${address}:50000 via ${gateway} on ${host}. Check ${words}`);
});

test.each([
  '[talos] updated search domains {"searchDomains": ["miller", "cluster.hobbiton.family"]}',
  '[talos] setting resolvers {"resolvers": [], "search_domains": ["Hobbiton.Family"]}',
  '[talos] setting hostname {"hostname": "a1", "domainname": "hobbiton"}',
  "VM ID 100 is used by VM 100 (hobbiton), and 101 by the container 101 (miller)",
  "hostname lookup 'hobbiton' failed - failed to get address info for: hobbiton: Name or service not known",
  "Host: hobbiton. is not in the cert's altnames: DNS:localhost, DNS:miller, DNS:miller.lan",
  "x509: certificate is valid for localhost, miller, miller.lan, not hobbiton",
  "mount.nfs: access denied by server while mounting hobbiton:/export/vms",
  "mount.nfs: Failed to resolve server hobbiton: Name or service not known",
  "error fetching datastores - 500 Can't connect to hobbiton:8007",
  "getaddrinfo ENOTFOUND hobbiton, and getaddrinfo EAI_AGAIN miller",
  "Could not resolve proxy: miller; ssh: Could not resolve hostname hobbiton: Name or service not known",
])("it replaces the names that only another system knows: %s", async (line) => {
  await fail(() => Promise.reject(new Error(`${line}\n{"searchDomains": ["local"]}`)));
  const text = await report();
  expect(text).not.toMatch(/miller|hobbiton/i);
  expect(text).toContain("Storage local-lvm: lvmthin");
});

test("it has a failed request to Proxmox and its response", async () => {
  const form = { vmid: "100", cores: "many", description: "quince" };
  await fail(() =>
    withProxmox(proxmox.connection, (client) => client.write("POST", "nodes/saruman/qemu", form)),
  );
  const text = await report();
  expect(text).toMatch(
    /> Proxmox: POST nodes\/host-\d\/qemu vmid=100 cores=many description=\*\*\*\n< 400 .*cores/,
  );
  expect(findPlanted(text)).toEqual([]);
});

test("it has failed requests to Talos and Kubernetes, but no response about a Secret", async () => {
  const node = await connect({
    machine: {
      Version: (_: unknown, done: (error: object) => void) =>
        done({ code: status.INTERNAL, details: `broken ${PLANTED}` }),
    },
  });
  const api = await StubApi.open(() => refusal(422, `invalid ${PLANTED}`));
  onTestFinished(() => api.close());
  await fail(async () => {
    await withApi(api.kubeconfig, async (client) => {
      await client.call({ method: "POST", path: "/api/v1/namespaces/shop/pods" });
      await client.call({ method: "POST", path: "/api/v1/namespaces/shop/secrets" });
    });
    await getVersion(node);
  });
  const text = await report();
  expect(text).toMatch(/> Kubernetes: POST \S+\/pods\n< 422 .*invalid/);
  expect(text).toMatch(/> Kubernetes: POST \S+\/secrets\n< 422\n> Talos: Version on \S+\n< INTERNAL broken/);
  expect(findPlanted(text)).toEqual([]);
});

test("a real command's failure is kept across usage errors, and what cannot be read is unknown", async () => {
  await writeSpec(`{ proxmox: { endpoint: "https://127.0.0.1:${await freePort()}", node: gandalf } }`);
  // castle only asks it for its version before Proxmox fails.
  await writeFile(join(cwd, "terraform"), `#!/bin/sh\necho '{"terraform_version":"1.11.0"}'\n`, {
    mode: 0o755,
  });
  vi.stubEnv("PATH", `${cwd}${delimiter}${process.env["PATH"]}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect((await run("down --yes")).stderr).toContain("[infra/endpoint-unreachable]");
  expect((await run("events --follow -o json")).exit).toBe(2);
  const text = await report();
  expect(text).toMatch(/\$ castle down --yes\n✗ the Proxmox API .* \[infra\/endpoint-unreachable\]/);
  expect(text).toMatch(/> Proxmox: GET /);
  expect(text).toContain("Proxmox VE unknown: ");
  expect(text).toMatch(/Last console lines of node-1\n\n```text\nunknown: /);
});

test("with steps of its own, it has the last lines of a lab's console, and no earlier failure if all passed", async () => {
  await writeSpec("{ lab: { name: t-report, hosts: [gandalf, saruman] } }");
  await fail(() => Promise.reject(new Error("earlier")));
  const loaded = await load();
  const context = { ...loaded, env: { ...loaded.env, CASTLE_LABS: join(cwd, "labs") } };
  const { console } = machineNames(labFoldersFor(context, "t-report"), context.castle.nodes[0]?.vmid ?? 0);
  await mkdir(dirname(console), { recursive: true });
  await writeFile(console, `first line\n${"filler\n".repeat(50)}\u001B[1m\`\`\` ${PLANTED}\r\nlast line\n`);
  const step = { name: "Restore", seconds: 2, note: `a | b\n${PLANTED}` };
  await writeReport(context, await approveReportFile(context, "report.md"), [{ ...step, result: "failed" }]);
  const text = await readReport();
  expect(text).toContain(String.raw`| Restore | failed | 2.0 | a \| b `);
  expect(text).toMatch(/```text\n(filler\n){38}''' .*\nlast line\n```/);
  expect(findPlanted(text)).toEqual([]);
  await writeReport(context, await approveReportFile(context, "passed.md"), [{ ...step, result: "skipped" }]);
  expect(await readFile(join(cwd, "passed.md"), "utf8")).not.toMatch(/earlier|console/);
});

// Only Linux has more than one loopback address.
test.runIf(process.platform === "linux").for(["configured", "unconfigured"])(
  "outside a lab, the console is the kernel log of the %s node that the error names",
  async (state) => {
    const logs = streamMessages((request) => [
      { bytes: Buffer.from(`${JSON.stringify(request)}\n${PLANTED}\n`) },
    ]);
    const address = "127.77.3.212";
    const maintenance = state === "unconfigured";
    const identity = await createSelfSigned("second", `IP:${address}`, 1);
    const server = await fakeNode(
      { machine: { Logs: logs } },
      { host: address, port: 50_000, identity, maintenance },
    );
    onTestFinished(() => server.stop());
    await fail(() => Promise.reject(new Error("second has failed")));
    const loaded = await load();
    const nodes = loaded.castle.nodes.flatMap((node) => [node, { ...node, name: "second", address }]);
    const context = { ...loaded, castle: { ...loaded.castle, nodes } };
    const { certificate } = maintenance ? await createSelfSigned("other", "DNS:other", 1) : identity;
    const config = talosconfig("fortress")
      .reveal()
      .replace(/ ca: .*/, ` ca: ${btoa(certificate)}`);
    await openSecretStore(context).put({ talosconfig: new Secret(config) });
    await writeReport(context, await approveReportFile(context, "report.md"));
    const text = await readReport();
    expect(text).toMatch(/Last console lines of node-2\n\n```text\n.*"id":"kernel".*"tailLines":40/);
    expect(findPlanted(text)).toEqual([]);
  },
);

test("it masks the values that castle.yaml refers to", async () => {
  await writeSpec("{ lab: { name: t-report } }");
  await appendFile(
    join(cwd, "castle.yaml"),
    'talos: { patches: [{ machine: { env: { MOTTO: "${MOTTO}" } } }] }\n',
  );
  const terminal = describeTerminal();
  await fail(() => Promise.reject(new Error("rejected quince jam")));
  await castle(
    { ...terminal, env: { ...terminal.env, MOTTO: "quince jam" } },
    "doctor",
    "--report",
    "report.md",
  );
  expect(await readReport()).toContain("rejected *** [command/unexpected]");
});

test("without the secret store, the responses of other systems are left out", async () => {
  await fail(() => withProxmox(proxmox.connection, (client) => client.write("POST", "nodes/gandalf/qemu")));
  await rm(join(cwd, ".config/castle/identity"));
  const text = await report();
  expect(text).toContain("Left out: the secrets to mask are unknown");
  expect(text).not.toContain("> Proxmox");
  expect(findPlanted(text)).toEqual([]);
});

test("an existing file is replaced only after a question", async () => {
  await writeFile(join(cwd, "report.md"), "mine", { mode: 0o644 });
  expect(await run("doctor --report report.md")).toMatchObject({ exit: 2 });
  const context = await load();
  await expect(approveReportFile({ ...context, ask: async () => false }, "report.md")).rejects.toThrow(
    "exists",
  );
  expect(await readReport()).toBe("mine");
  await writeReport(context, await approveReportFile({ ...context, ask: async () => true }, "report.md"));
  expect(await readReport()).toContain("No failed command is recorded");
  expect((await stat(join(cwd, "report.md"))).mode & 0o777).toBe(0o600);
});

test.each([
  "--report absent/report.md",
  "--report .",
  "--report report.md .",
  "--report report.md --kubeconfig x",
])("castle doctor %s is a usage error, and writes nothing", async (words) => {
  const before = await readdir(cwd);
  expect((await run(`doctor ${words}`)).stderr).toContain("[command/usage]");
  expect(await readdir(cwd)).toEqual(before);
});
