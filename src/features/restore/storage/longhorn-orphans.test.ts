import { expect, it } from "vitest";
import { buildLonghorn, NODES, onDisk, storageCastles } from "../../../../test/fixtures/restored-storage.ts";
import { UNKNOWN_DELETION } from "./longhorn-orphans.ts";

const check = storageCastles();
const [A, B] = NODES;
const name = "orphan-resource-auto-deletion";
const deletion = { [`longhorn.io/settings/${name}`]: { metadata: { name }, value: "replica-data" } };
const withVolume = buildLonghorn([A, B]);
const withoutVolume = Object.fromEntries(
  Object.entries(withVolume).filter(([key]) => key.includes("/nodes/")),
);
const files = { [A]: onDisk(A, { "v-00000000": {} }), [B]: onDisk(B, { "v-00000001": {} }) };

it.each([
  ["the deletion was turned on since", { backup: withoutVolume }],
  ["Longhorn was installed since", { backup: {} }],
  ["a node is off", { backup: { ...withoutVolume, ...deletion }, states: { [B]: "off" } }],
] as const)("a newer volume is named as lost if %s", async (_, setup) => {
  expect(await check({ ...setup, live: { ...withVolume, ...deletion }, files })).toMatchObject({
    refusals: [{ message: expect.stringContaining("home/photos") }],
    effects: [{ kind: "lose-volume", claim: "home/photos", volume: "v" }],
  });
});

it("only the current settings can promise that orphans stay", async () => {
  const known = await check({ backup: withoutVolume, live: withVolume, files });
  expect(known.notes).toEqual([expect.stringContaining("Longhorn keeps")]);
  const unknown = await check({ backup: withoutVolume, files });
  expect(unknown.notes).toEqual([expect.stringContaining("Longhorn treats"), UNKNOWN_DELETION]);
});

it("an unread disk is refused although the backup has no volume", async () => {
  const setup = { backup: { ...withoutVolume, ...deletion }, states: { [B]: "unreachable" } } as const;
  expect(await check(setup)).toMatchObject({
    refusals: [{ message: expect.stringContaining(`${B} does not respond`) }],
    effects: [{ kind: "lose-unknown-volumes" }],
  });
});

it("--accept-data-loss covers only what the plan has named", async () => {
  const setup = { backup: { ...withoutVolume, ...deletion }, files, acceptDataLoss: true };
  const blind = await check({ ...setup, states: { [B]: "off" } });
  expect((await check({ ...setup, planned: blind.accepted })).refusals).toMatchObject([
    { message: expect.stringContaining("The plan did not name this") },
  ]);
  const { accepted } = await check(setup);
  expect((await check({ ...setup, planned: accepted })).refusals).toEqual([]);
});
