import { expect, test } from "vitest";
import { withExtensions } from "../../../test/contract/infra-castle.ts";
import { upgradableCastles } from "../../../test/fixtures/talos/upgradable-castle.ts";
import { nodeSchematicId, schematicId } from "../../clients/talos/schematic.ts";
import { undoUpgrade } from "./undo-upgrade.ts";
import { upgradeCastle } from "./upgrade.ts";

const openCastle = upgradableCastles();
const NODE = "fortress-cp-1";
const [OLD, NEW] = ["v1.13.9", "v1.14.1"];
const AGENT = ["siderolabs/qemu-guest-agent"];

/** One node with a Talos version that installs and restarts in separate calls. @param extensions of castle.yaml */
async function open(running: string[] = [], extensions: string[] = []) {
  const { nodes, start, tools: usual } = await openCastle(0);
  nodes.talos.set(NODE, OLD);
  nodes.schematics.set(NODE, schematicId(running));
  const renderInstallers = async (_run: unknown, talos: string) =>
    new Map([[NODE, `factory.talos.dev/installer/${schematicId(extensions)}:${talos}`]]);
  const tools = { ...usual, renderInstallers };
  const upgrade = async (talos: string, signal = new AbortController().signal) => {
    const { run, source } = await start();
    const castle = withExtensions(run.castle, extensions);
    return upgradeCastle({ ...run, castle, signal }, { wanted: { talos }, source, tools });
  };
  return {
    nodes,
    upgrade,
    undo: async () => {
      const { run, source } = await start();
      return undoUpgrade(run, { source, tools });
    },
    interruptAfter: async (moment: string) => {
      const killed = new AbortController();
      let left = MOMENTS.indexOf(moment);
      nodes.onCalled = () => left-- === 0 && killed.abort();
      await expect(upgrade(NEW, killed.signal)).rejects.toMatchObject({ code: "command/interrupted" });
    },
    listCalls: () => nodes.calls.map((call) => call.slice(NODE.length + 1)),
  };
}

/** Every change that the upgrade of a node makes, in order. */
const MOMENTS = ["cordon", "record", "installation", "reboot", "uncordon"];

test.each(MOMENTS)(
  "an upgrade that is resumed after the %s installs once, and can be undone",
  async (moment) => {
    const { nodes, upgrade, undo, interruptAfter, listCalls } = await open();
    await interruptAfter(moment);
    await upgrade(NEW);
    expect(nodes.talos.get(NODE)).toBe(NEW);
    await undo();
    expect([nodes.talos.get(NODE), nodes.cordoned.size]).toEqual([OLD, 0]);
    expect(listCalls().filter((call) => call.startsWith("install"))).toHaveLength(1);
  },
);

test.each([
  ["record", ["Reboot"]],
  ["installation", [`install ${NEW}`, "Reboot", "Rollback"]],
])("an undo right after the %s leaves the old Talos as the default", async (moment, calls) => {
  const { nodes, undo, interruptAfter, listCalls } = await open();
  await interruptAfter(moment);
  await undo();
  expect([nodes.talos.get(NODE), nodes.cordoned.size, listCalls()]).toEqual([OLD, 0, calls]);
});

test("a node is not restarted while the installer of an interrupted run is writing", async () => {
  const { nodes, upgrade, interruptAfter } = await open();
  await interruptAfter("installation");
  nodes.busyAnswers = 1;
  const busy: boolean[] = [];
  nodes.onCalled = (call) => call === "Reboot" && busy.push(nodes.busyAnswers >= 0);
  await upgrade(NEW);
  expect(busy).toEqual([false]);
});

test.each([
  ["added", [], AGENT, ["agent device", `install ${OLD}`, "Reboot", "Rollback", "agent device"]],
  [
    "removed",
    AGENT,
    [],
    ["agent device", `install ${OLD}`, "Reboot", "agent device", "agent device forced", "Rollback"],
  ],
])(
  "undo reverts a guest agent that was %s, and the agent never boots without its device",
  async (_, before, after, calls) => {
    const { nodes, upgrade, undo, listCalls } = await open(before, after);
    await upgrade(OLD);
    expect(nodes.schematics.get(NODE)).toBe(schematicId(after));
    expect(await undo()).toEqual([{ name: NODE, from: OLD, to: OLD, extensions: true }]);
    expect(nodes.schematics.get(NODE)).toBe(schematicId(before));
    expect(listCalls()).toEqual(calls);
  },
);

test("only nodes whose extensions changed are reinstalled, and one undo reverts them all", async () => {
  const { nodes, start, tools: usual } = await openCastle(2);
  const { run, source } = await start();
  const own = [[], ["siderolabs/i915"], ["siderolabs/zfs"]];
  const castle = {
    ...run.castle,
    nodes: run.castle.nodes.map((node, index) => ({ ...node, extensions: own[index] ?? [] })),
  };
  for (const { name } of castle.nodes) nodes.schematics.set(name, schematicId([]));
  const renderInstallers = async (_run: unknown, talos: string) =>
    new Map(
      castle.nodes.map((node) => [
        node.name,
        `factory.talos.dev/installer/${nodeSchematicId(castle, node)}:${talos}`,
      ]),
    );
  const options = { source, tools: { ...usual, renderInstallers } };
  await upgradeCastle({ ...run, castle }, { ...options, wanted: { talos: castle.talos.version } });
  expect([...nodes.schematics.values()]).toEqual(own.map((extensions) => schematicId(extensions)));
  const undone = await undoUpgrade({ ...run, castle }, options);
  expect(undone.map(({ name }) => name)).toEqual(["fortress-worker-1", "fortress-worker-2"]);
  expect(new Set(nodes.schematics.values())).toEqual(new Set([schematicId([])]));
});

test("an undo with nothing to roll back is refused before it touches a cordoned node", async () => {
  const { nodes, undo, interruptAfter } = await open();
  await interruptAfter("cordon");
  await expect(undo()).rejects.toMatchObject({ code: "lifecycle/upgrade-order" });
  expect([...nodes.cordoned]).toEqual([NODE]);
});
