import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { getAt, getList } from "../../src/spec/config-tree.ts";
import { splitDocuments } from "../../src/clients/talos/config-text.ts";
import { renderConfigs } from "../../src/clients/talos/config.ts";
import { PROXMOX_ENVIRONMENT } from "../../src/clients/talos/node-environment.ts";
import { generateSecrets } from "../../src/clients/talos/secrets.ts";
import { buildProxmoxCastle } from "../fixtures/mistakes.ts";
import { partOrSkip, proxmoxPartsStore } from "../fixtures/parts.ts";
import { parseCastle } from "../fixtures/proxmox-spec.ts";

const folder = await mkdtemp(join(tmpdir(), "castle-pod-security-"));
afterAll(() => rm(folder, { recursive: true }));
const tool = { path: (await partOrSkip("talosctl", proxmoxPartsStore)) ?? "talosctl", folder };
const bundle = await generateSecrets(tool, "v1.6");

const plugin = (lists: string) => `name: PodSecurity, configuration: { exemptions: { ${lists} } }`;
const section = (lists: string) => `{ cluster: { apiServer: { admissionControl: [{ ${plugin(lists)} }] } } }`;
const document = (lists: string) =>
  `{ apiVersion: v1alpha1, kind: KubeAdmissionControlConfig, ${plugin(lists)} }`;
const LISTS = "namespaces: [longhorn], usernames: [ci]";
const POINTER = "/cluster/apiServer/admissionControl/0/configuration/exemptions/namespaces/-";
/** It moves the API server's section into documents. */
const AUTHORIZER = "{ apiVersion: v1alpha1, kind: KubeAuthorizerConfig, name: rbac, type: RBAC }";

it.each([
  section("namespaces: [longhorn, kube-system], usernames: [ci, ci]"),
  `${document(LISTS)}, ${section(LISTS)}`,
  `${section(LISTS)}, [{ op: add, path: ${POINTER}, value: kube-system }]`,
  `${document("namespaces: [kube-system, longhorn], usernames: [ci]")}, ${AUTHORIZER}`,
])("renders each exemption once after %s", async (patches) => {
  const castle = parseCastle(buildProxmoxCastle({ patches }));
  const { nodes } = await renderConfigs(
    tool,
    { ...castle, nodes: castle.nodes.slice(0, 1) },
    PROXMOX_ENVIRONMENT,
    { bundle },
  );
  const exemptions = splitDocuments(nodes.get("attic-cp-1")?.reveal() ?? "")
    .flatMap((one) => [one, ...getList(one, "cluster.apiServer.admissionControl")])
    .flatMap((one) => getAt(one, "configuration.exemptions") ?? []);
  expect(exemptions).toEqual([
    { namespaces: ["kube-system", "longhorn"], runtimeClasses: [], usernames: ["ci"] },
  ]);
});
