import { randomUUID } from "node:crypto";
import { chmod, readFile } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreMissingFile } from "../../../support/errors/failure.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { IMAGE_TYPE, MACHINE_TYPE } from "../address.ts";

const Instance = z.looseObject({
  status: z.string().optional(),
  attributes: z.record(z.string(), z.unknown()).nullish(),
});

/** The parts of Terraform's state format 4 that castle reads; OpenTofu writes the same. */
const StateFile = z.object({
  version: z.literal(4),
  resources: z
    .array(
      z.object({
        mode: z.string(),
        type: z.string(),
        name: z.string(),
        instances: z.array(Instance),
      }),
    )
    .default([]),
});

const MachineAttributes = z.object({
  vm_id: z.coerce.number(),
  node_name: z.string(),
  name: z.string().nullish(),
});

export interface StateMachine {
  readonly vmid: number;
  readonly host: string;
  readonly name: string;
}

export interface StateResource {
  readonly address: string;
  /** The provider's ID: the VM ID of a machine, or the volume of an image. */
  readonly id: string;
  readonly machine?: StateMachine;
  /** host/volume of an image. */
  readonly image?: string;
}

/**
 * The resources in the Terraform state in `directory`; empty if there is no state file.
 * @throws CastleError infra/state-unreadable
 */
export async function readState(directory: string): Promise<readonly StateResource[]> {
  const path = join(directory, "terraform.tfstate");
  const text = (await readFile(path, "utf8").catch(ignoreMissingFile)) ?? "";
  if (text === "") return [];
  try {
    return StateFile.parse(JSON.parse(text)).resources.flatMap((resource) =>
      resource.mode === "managed"
        ? resource.instances.map((instance) => ({
            address: `${resource.type}.${resource.name}`,
            id: z.string().catch("").parse(instance.attributes?.["id"]),
            ...machineOf(resource.type, instance.attributes),
            ...imageOf(resource.type, instance.attributes),
          }))
        : [],
    );
  } catch (error) {
    throw new CastleError("infra/state-unreadable", {
      message: `the Terraform state ${path} is damaged`,
      hint: `remove ${path} and run castle up, which finds the machines by their tag`,
      cause: error,
    });
  }
}

/**
 * Adds minimal entries for existing machines to the state, and prepares all machines for the provider. Terraform must
 * not be running in the folder.
 * @param unpurged the IDs of the machines that stay in their backup jobs when they are deleted
 */
export async function prepareState(
  directory: string,
  machines: readonly { readonly address: string; readonly machine: StateMachine }[] = [],
  unpurged: readonly number[] = [],
): Promise<void> {
  const path = join(directory, "terraform.tfstate");
  const text = (await readFile(path, "utf8").catch(ignoreMissingFile)) ?? "";
  const state = WritableState.parse(text === "" ? {} : JSON.parse(text));
  const provider = await providerAddress(directory);
  const added = machines.map(({ address, machine: { vmid, host, name } }) => ({
    mode: "managed",
    type: MACHINE_TYPE,
    name: address.slice(MACHINE_TYPE.length + 1),
    provider: `provider["${provider}"]`,
    instances: [
      {
        schema_version: 0,
        attributes: { id: String(vmid), vm_id: vmid, node_name: host, name },
        sensitive_attributes: [],
      },
    ],
  }));
  const resources = [...state.resources, ...added].map((resource) =>
    resource.type === MACHINE_TYPE
      ? { ...resource, instances: resource.instances.map((one) => prepareMachine(one, unpurged)) }
      : resource,
  );
  if (isDeepStrictEqual(resources, state.resources)) return;
  const content = { ...state, serial: state.serial + 1, resources };
  await writeFileAtomic(path, `${JSON.stringify(content, undefined, 2)}\n`);
}

/**
 * The provider reads its options for refreshing and deleting from the state, and no update syncs them with the
 * configuration. Without them it waits 15 minutes for an unresponsive guest agent, and waits for a shutdown before
 * deleting. The status is dropped too: Terraform would replace a partly created machine, which castle completes
 * instead.
 */
function prepareMachine(
  { status: _status, ...instance }: z.infer<typeof Instance>,
  unpurged: readonly number[],
): z.infer<typeof Instance> {
  const agent = [{ enabled: true, timeout: "15m", trim: false, type: "virtio", wait_for_ip: [NO_WAIT] }];
  const purges = !unpurged.includes(Number(instance.attributes?.["id"]));
  return {
    ...instance,
    attributes: { ...instance.attributes, agent, stop_on_destroy: true, purge_on_destroy: purges },
  };
}

const NO_WAIT = { disabled: true, ipv4: false, ipv6: false };

const WritableState = z.looseObject({
  version: z.literal(4).default(4),
  terraform_version: z.string().default("1.6.0"),
  serial: z.number().default(0),
  lineage: z.string().default(() => randomUUID()),
  outputs: z.record(z.string(), z.unknown()).default({}),
  resources: z.array(z.looseObject({ type: z.string(), instances: z.array(Instance) })).default([]),
});

/** Terraform and OpenTofu load the same provider from different registries; their lock file says from which. */
async function providerAddress(directory: string): Promise<string> {
  const lock = await readFile(join(directory, ".terraform.lock.hcl"), "utf8").catch(() => "");
  return /provider "([^"]+\/bpg\/proxmox)"/.exec(lock)?.[1] ?? "registry.terraform.io/bpg/proxmox";
}

/** Terraform writes its state with default permissions. Until this call, the folder's mode protects it. */
export async function protectState(directory: string): Promise<void> {
  for (const name of ["terraform.tfstate", "terraform.tfstate.backup", "castle.tfplan"]) {
    await chmod(join(directory, name), 0o600).catch(ignoreMissingFile);
  }
}

function machineOf(type: string, attributes: unknown): Pick<StateResource, "machine"> {
  if (type !== MACHINE_TYPE) return {};
  const parsed = MachineAttributes.safeParse(attributes);
  if (!parsed.success) return {};
  const { vm_id: vmid, node_name: host, name } = parsed.data;
  return { machine: { vmid, host, name: name ?? "" } };
}

const ImageAttributes = z.object({ id: z.string(), node_name: z.string() });

function imageOf(type: string, attributes: unknown): Pick<StateResource, "image"> {
  if (type !== IMAGE_TYPE) return {};
  const parsed = ImageAttributes.safeParse(attributes);
  return parsed.success ? { image: `${parsed.data.node_name}/${parsed.data.id}` } : {};
}
