import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Document, parseAllDocuments } from "yaml";
import { poll } from "../../../src/support/poll.ts";
import { RESTIC_IMAGE } from "../../../src/manifests/platform/storage/images.ts";
import { CastleCommand, COMMAND_INTERVAL_MS } from "../../e2e/castle-command.ts";
import { killUp } from "../../e2e/killed-up.ts";

/** An emulated processor is slow. The timeout only ends a test that hangs. */
export const SLOWLY = { interval: 2 * COMMAND_INTERVAL_MS, timeout: 900_000 } as const;
export const ADDRESS = "192.168.1.211";

/** Talos gives up on an image that the registry lacks, which leaves the processor to the tests. */
const NO_KUBELET = "{ machine: { kubelet: { image: 'registry.lan/missing/kubelet:v1.37.3' } } }";

type Spec = ReturnType<Document["toJS"]>;

interface Settings {
  /** Further keys of the pool. */
  readonly pool?: string;
  /** The size of the data disk. */
  readonly storage?: string;
  /** The keys of disks.encryption. */
  readonly encryption?: string;
  readonly patches?: readonly string[];
}

/** A cluster of one virtual machine that runs etcd and no kubelet. */
export class BareVm {
  readonly castle: CastleCommand;
  readonly node: string;

  private constructor(castle: CastleCommand) {
    this.castle = castle;
    this.node = `${castle.name}-cp-1`;
  }

  static async prepare(name: string): Promise<BareVm> {
    return new BareVm(await CastleCommand.prepare(name));
  }

  async spec({ pool = "", storage, encryption, patches = [] }: Settings): Promise<void> {
    const { name, folder } = this.castle;
    const text = `castle: ${name}
hypervisor: { lab: { name: ${name}, driver: qemu } }
nodes:
  controlPlanes: { count: 1, workloads: true, ${pool} }
  workers: { count: 0 }
${storage ? `storage: { size: ${storage} }` : ""}
${encryption ? `disks: { encryption: { ${encryption} } }` : ""}
talos:
  kernelArgs: [castle.test=1]
  patches: [${[NO_KUBELET, ...patches].join(", ")}]
`;
    await writeFile(join(folder, "castle.yaml"), text);
  }

  /** Runs `castle up` as far as it gets without Kubernetes. @returns its progress */
  async start(): Promise<string> {
    const moment = { after: /^✓ etcd: all control planes/, delay: 0, signal: "SIGINT" } as const;
    const { lines } = await killUp(this.castle, moment, ["--install-tools"]);
    const progress = lines.join("\n");
    if (!lines.some((line) => moment.after.test(line)))
      throw new Error(`castle up ended early:\n${progress}`);
    return progress;
  }

  talosctl(...args: readonly string[]): Promise<string> {
    return this.castle.talosctl("-n", ADDRESS, ...args);
  }

  /** The specs of Talos resources, by ID. */
  async get(type: string, ...args: readonly string[]): Promise<Record<string, Spec>> {
    const documents = parseAllDocuments(await this.talosctl("get", type, ...args, "-o", "yaml"));
    return Object.fromEntries(documents.map((one) => one.toJS()).map((one) => [one.metadata.id, one.spec]));
  }

  /** A file on the node, or the reason why it cannot be read. */
  async read(path: string): Promise<string> {
    const { stdout, stderr } = await this.castle.try("talosctl", "--", "-n", ADDRESS, "read", path);
    return stdout + stderr;
  }

  readBoot(): Promise<string> {
    return this.read("/proc/sys/kernel/random/boot_id");
  }

  async write(path: string, word: string): Promise<void> {
    const script = `echo ${word} >/host${path}; sync`;
    await this.talosctl("debug", RESTIC_IMAGE, `--args=sh,-ec,${script}`);
  }

  /** Waits until the node has restarted because of a call, and runs etcd again. */
  async restartBy(call: () => Promise<unknown>): Promise<void> {
    const before = await this.readBoot();
    await call();
    await waitUntil("a new boot", async () =>
      /^[-\da-f]{36}$/.test((await this.readBoot()).replace(before, "")),
    );
    await waitUntil("a healthy etcd", async () => /HEALTH\s+OK/.test(await this.#describeEtcd()));
  }

  powerCycle(action: "off" | "cut"): Promise<void> {
    return this.restartBy(async () => {
      for (const one of [action, "on"]) await this.castle.run("lab", "power", one, this.node);
    });
  }

  /** Installs the image in the node's configuration into its other boot slot. */
  async install(...flags: readonly string[]): Promise<void> {
    const image = `--image=${(await this.readConfig()).machine.install.image}`;
    await this.talosctl("upgrade", image, "--drain=false", "--wait=false", ...flags);
  }

  /** Also starts that slot, through the firmware. */
  reinstall(): Promise<void> {
    return this.restartBy(() => this.install("--reboot-mode=powercycle"));
  }

  /** The first document of the configuration that castle rendered. */
  async readConfig() {
    const text = await readFile(join(this.castle.home, "talos", `${this.node}.yaml`), "utf8");
    return parseAllDocuments(text)[0]?.toJS();
  }

  async #describeEtcd(): Promise<string> {
    return (await this.castle.try("talosctl", "--", "-n", ADDRESS, "service", "etcd")).stdout;
  }
}

async function waitUntil(what: string, isReached: () => Promise<boolean>): Promise<void> {
  const onTimeout = () => new Error(`timed out waiting for ${what}`);
  await poll(async () => ((await isReached()) ? true : undefined), { ...SLOWLY, onTimeout });
}
