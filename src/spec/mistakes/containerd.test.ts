import { expect, it } from "vitest";
import { listMistakes } from "../../../test/fixtures/mistakes.ts";

const OLD = 'plugins."io.containerd.grpc.v1.cri"';
const IMAGES = 'plugins."io.containerd.cri.v1.images"';
const RUNTIME = 'plugins."io.containerd.cri.v1.runtime"';

const checkFile = (content: string, path = "/etc/cri/conf.d/20-customization.part") =>
  listMistakes({ patches: JSON.stringify({ machine: { files: [{ op: "create", path, content }] } }) });

it.each([
  [`[${OLD}]\r\n  enable_unprivileged_ports = true\r\n  enable_unprivileged_icmp = true`, `[${RUNTIME}]`],
  [`[plugins]\n  [${OLD}.containerd] # GPU\n    default_runtime_name = "nvidia"`, `[${RUNTIME}.containerd]`],
  [`[plugins.'io.containerd.grpc.v1.cri']\ncontainerd.snapshotter = "zfs"`, `[${IMAGES}]`],
  [`[${OLD}]\nsandbox_image = "pause:3"`, `[${IMAGES}.pinned_images], as sandbox`],
  [`[plugins]\ncri = { enable_cdi = true }`, `[${RUNTIME}]`],
  [`[plugins.cri]\nmax_concurrent_downloads = 9`, `[${IMAGES}]`],
  [`[${RUNTIME}]\ndiscard_unpacked_layers = false`, `[${IMAGES}]`],
  [`[${IMAGES}.containerd]\ndiscard_unpacked_layers = false`, `[${IMAGES}]`],
  [`[${IMAGES}]\ndevice_ownership_from_security_context = true`, `[${RUNTIME}]`],
  [`[plugins.io.containerd.cri.v1.images]\ndiscard_unpacked_layers = false`, `[${IMAGES}]`],
])("names the right table for %j", (content, table) => {
  expect(checkFile(content).map((line) => line.replace(/: .* \|/, ":"))).toEqual([
    `warning: move it to ${table}`,
  ]);
});

it("reads a CRICustomizationConfig", () => {
  const content = `[${OLD}]\nenable_cdi = true`;
  const patches = JSON.stringify({
    apiVersion: "v1alpha1",
    kind: "CRICustomizationConfig",
    name: "cdi",
    content,
  });
  expect(listMistakes({ patches })).toEqual([
    expect.stringContaining("enable_cdi is in a table of containerd 1"),
  ]);
});

it.each([
  `[${IMAGES}]\ndiscard_unpacked_layers = false\n[${RUNTIME}.containerd.runtimes.kata]\nsnapshotter = "devmapper"`,
  `[${OLD}]\nstream_idle_timeout = "1h"\n[metrics]\naddress = "0.0.0.0:11234"`,
  `# [${OLD}]\n[${RUNTIME}]\ncdi_spec_dirs = [\n  "/var/cdi",\n]`,
  `[${OLD}]\nenable_cdi = true\n[${RUNTIME}]\nenable_cdi = true`,
  `version = 2\n[${OLD}]\nenable_cdi = true`,
  `[plugins."io.containerd.nri.v1.nri"]\ndisable = false`,
])("accepts %j", (content) => {
  expect(checkFile(content)).toEqual([]);
});

it.each([
  [`[${IMAGES}]\nsnapshotter = hunter2`, 2],
  [`[${IMAGES}\nsnapshotter = "hunter2"`, 1],
  [`[metrics]\naddress = "hunter2`, 2],
  [`[metrics]\naddress: "hunter2"`, 2],
  [`[metrics]\ngrpc_histogram = True`, 2],
  [`[metrics]\naddress = "hunter2"\naddress = "b"`, 3],
  [`version = 2\n[metrics]\n[debug]\n[metrics]`, 4],
])("refuses %j, which is not TOML, without quoting it", (content, line) => {
  const found = checkFile(content);
  expect(found).toEqual([expect.stringMatching(`^error: .* not valid TOML in line ${line}: \\w`)]);
  expect(found.join()).not.toContain("hunter2");
});

it("ignores the configuration of another containerd", () => {
  expect(checkFile(`[${OLD}]\nenable_cdi = true`, "/var/lib/kind/config.toml")).toEqual([]);
});
