import { once } from "node:events";
import { mkdir } from "node:fs/promises";
import type { Server } from "node:http";
import { pid } from "node:process";
import { mapValues } from "es-toolkit";
import type { Report } from "../../support/journal/step.ts";
import { Secret } from "../../support/secret.ts";
import { type LockHolder, withProcessLock } from "../../support/process-lock.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { LabFolders } from "../folders.ts";
import { type Hypervisor, startHypervisor } from "../hypervisor/hypervisor.ts";
import { listVersionsOnDisks } from "../hypervisor/inventory/volumes.ts";
import { Lan } from "../lan/lan.ts";
import { consoleSinceBoot, findFatalError } from "../machine/console.ts";
import { machineNames } from "../machine/names.ts";
import { ContainerMachines } from "../machine/container-machines.ts";
import { combineDrivers } from "../machine/drivers.ts";
import type { MachineDriver } from "../machine/machine.ts";
import { QemuMachines } from "../machine/qemu/qemu-machines.ts";
import { readMemoryUsage } from "../machine/usage.ts";
import type { SeedImage } from "../lan/registry-seed.ts";
import { type ControlHandlers, serveControl } from "./control-server.ts";
import { writeDescriptor } from "./descriptor-file.ts";
import { clearFailure, writeFailure } from "./failure-file.ts";
import { recordOwner } from "./owner.ts";
import { type MachineControls, createMachineControls } from "./machine-controls.ts";
import { mapPodEndpoint } from "./pod-endpoint.ts";
import { SettingsFile } from "./settings-file.ts";
import type { LabSettings } from "../../formats/lab-settings.ts";
import type { Environment } from "../../support/http.ts";
import { createSystemHandlers } from "./system-handlers.ts";
import { dropUnusedSystems, findSystem, listSystems } from "./systems.ts";

export interface DaemonOptions {
  readonly folders: LabFolders;
  readonly settings: LabSettings;
  /** As `identifyProgram` returns it. */
  readonly program: string;
  /** Has the proxy and mirror settings of the uplink. */
  readonly env: Environment;
  /** Stops the daemon, leaving the LAN and machines running for the next one. */
  readonly signal: AbortSignal;
  /** A line for the daemon's log. No secrets. */
  readonly log: (line: string) => void;
}

/**
 * Runs the lab's LAN, machines, Proxmox API and control socket until stopped. Recovers any state left by an earlier
 * daemon or a host reboot.
 */
export async function runDaemon(options: DaemonOptions): Promise<void> {
  const { folders } = options;
  await mkdir(folders.run, { recursive: true, mode: 0o700 });
  const lock = {
    path: folders.daemonLock,
    work: "lab serve",
    lockedError: (holder: LockHolder | undefined) => alreadyRunningError(folders.lab, holder),
  };
  await withProcessLock(lock, async () => {
    await recordOwner(folders);
    await clearFailure(folders);
    const closers: Closer[] = [];
    try {
      await serve(options, (closer) => closers.unshift(closer));
    } catch (error) {
      await writeFailure(folders, error);
      throw error;
    } finally {
      // A daemon that failed to start must exit, so close everything that would keep it alive.
      for (const close of closers) await close();
    }
  });
}

type Closer = () => unknown;

function alreadyRunningError(lab: string, holder: LockHolder | undefined): CastleError {
  return new CastleError("lab/start-failed", {
    message: `lab ${lab} already has a daemon${holder === undefined ? "" : `: process ${holder.process.pid}`}`,
    hint: `castle lab status ${lab}`,
  });
}

async function serve(
  { folders, settings, program, env, signal, log }: DaemonOptions,
  onClose: (closer: Closer) => void,
): Promise<void> {
  let control: Server | undefined;
  // Close this last, because the client that requested the stop is waiting for a response.
  onClose(() => {
    control?.close();
    control?.closeAllConnections();
  });
  const report: Report = (event) => {
    if (event.type === "warning") log(event.message);
  };
  const lan = await Lan.open({
    ...lanLocation(folders),
    ...settings.network,
    bridges: [settings.bridge],
    programs: { registry: settings.parts.registry, dns: settings.parts.coredns },
    agent: settings.agent,
    uplink: settings.uplink && { ...settings.uplink, env, log },
    report,
  });
  onClose(() => lan.close());
  await lan.seed(settings.parts.images.map(stripRegistryHost));
  const file = new SettingsFile(folders, settings);
  const containers = await ContainerMachines.open(
    { lab: folders.lab, state: folders.state },
    {
      rootfs: settings.parts.rootfs.path,
      runc: settings.parts.runc,
      images: settings.parts.nodeImages,
      findSystem: (talos) => {
        const { path, nodeImages } = findSystem(file.current, talos);
        return { rootfs: path, images: nodeImages };
      },
    },
  );
  onClose(() => containers.close());
  const qemu = new QemuMachines(folders);
  onClose(() => qemu.close());
  const machines = combineDrivers(containers, qemu);
  const hypervisor = await openHypervisor(folders, file, machines, log);
  onClose(() => hypervisor.close());
  const versions = listVersionsOnDisks(hypervisor.datacenter.file.state.volumes);
  await file.update((current) => dropUnusedSystems(current, versions));
  await hypervisor.resume();

  const stop = new AbortController();
  const stopped = once(AbortSignal.any([signal, stop.signal]), "abort");
  const controls = createMachineControls(hypervisor.datacenter, machines);
  // Written again when services were added to the LAN.
  const updateDescriptor = () =>
    writeDescriptor(folders, {
      name: folders.lab,
      pid,
      program,
      api: {
        endpoint: hypervisor.endpoint,
        token: `${settings.token.id}=${settings.token.secret}`,
        certificate: hypervisor.certificate,
      },
      hosts: settings.hosts,
      network: settings.network,
      lan: lan.endpoints,
    });
  control = await serveControl(
    folders.control,
    createHandlers({ folders, file, lan, controls, updateDescriptor, stop: () => stop.abort() }),
  );
  await updateDescriptor();
  log(`lab ${folders.lab} is up at ${hypervisor.endpoint}`);

  await stopped;
}

async function openHypervisor(
  folders: LabFolders,
  file: SettingsFile,
  driver: MachineDriver,
  log: (line: string) => void,
): Promise<Hypervisor> {
  const settings = file.current;
  const hypervisor = await startHypervisor({
    settings: {
      hosts: settings.hosts,
      token: { id: settings.token.id, secret: new Secret(settings.token.secret) },
      storages: [
        { name: settings.imageDatastore, type: "dir", content: ["iso", "import", "images"] },
        { name: settings.datastore, type: "lvmthin", content: ["images"] },
      ],
      bridges: [settings.bridge],
      hasAnyHardware: true,
      get talosVersions() {
        const { diskImages = [] } = file.current.parts;
        return [...new Set([...listSystems(file.current), ...diskImages].map(({ version }) => version))];
      },
      get diskImages() {
        return file.current.parts.diskImages;
      },
    },
    stateFolder: folders.state,
    driver,
    port: settings.port,
    log,
  });
  const port = Number(new URL(hypervisor.endpoint).port);
  // Save the port, because Terraform state and user settings refer to it.
  if (port !== settings.port) await file.update((current) => ({ ...current, port }));
  return hypervisor;
}

interface HandlerOptions {
  readonly folders: LabFolders;
  readonly file: SettingsFile;
  readonly lan: Lan;
  readonly controls: MachineControls;
  readonly updateDescriptor: () => Promise<void>;
  readonly stop: () => void;
}

const POWER_CONTROLS = { on: "powerOn", off: "shutDown", cut: "powerOff" } as const;

function createHandlers(options: HandlerOptions): ControlHandlers {
  const { folders, file, lan, controls, updateDescriptor, stop } = options;
  const seed = (images: readonly SeedImage[]) => lan.seed(images.map(stripRegistryHost));
  return {
    ...createSystemHandlers({ file, controls, seed }),
    status: async () => {
      const [machines, used] = await Promise.all([controls.machines(), readMemoryUsage(folders.lab)]);
      return {
        name: folders.lab,
        pid,
        machines,
        memory: used.reduce((sum, { memory }) => sum + memory, 0),
        forwards: lan.forwards.list().map(({ name, port }) => ({ name, port })),
      };
    },
    crashes: async () => ({ machines: await listCrashes(folders, controls) }),
    sites: async ({ sites }) => ({ port: await lan.siteProxy.setSites(sites) }),
    forward: async ({ name, targets }) => {
      const { host, port } = await lan.forwards.forward(name, targets);
      return { host, port };
    },
    relay: async ({ endpoint }) => ({
      endpoint: await mapPodEndpoint(endpoint, file.current.uplink, lan.relays),
    }),
    power: ({ vmid, action }) => controls[POWER_CONTROLS[action]](vmid),
    link: ({ vmid, up }) => controls.setLink(vmid, up),
    probe: async ({ address }) => lan.probe(address),
    hosts: ({ records }) => lan.setHosts(mapValues(records, (address) => [address])),
    services: async (wanted) => {
      const endpoints = await lan.ensureServices(wanted);
      await updateDescriptor();
      return endpoints;
    },
    images: ({ images }) => seed(images),
    stop: async () => {
      // Stop these first. Otherwise, killed machines would count as crashed and stay off, and services would restart.
      await controls.cutAllPower();
      await lan.close();
      stop();
    },
  };
}

async function listCrashes(folders: LabFolders, controls: MachineControls) {
  const crashes = [];
  for (const machine of await controls.machines()) {
    const error = findFatalError(await consoleSinceBoot(machineNames(folders, machine.vmid).console));
    if (error !== undefined) crashes.push({ ...machine, error });
  }
  return crashes;
}

function lanLocation({ lab, state, lanRun, sharedRun }: LabFolders) {
  return { lab, state, run: lanRun, shared: sharedRun };
}

/** One registry mirrors all others, and mirror requests omit the original host. */
function stripRegistryHost(image: SeedImage): SeedImage {
  return { ...image, repository: image.repository.slice(image.repository.indexOf("/") + 1) };
}
