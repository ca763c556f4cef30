import { expect, onTestFinished, test } from "vitest";
import { run } from "../../src/support/run.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { machineConfig, openMachineLab } from "./machine/lab.ts";

const NAME = "t-machine-network";
/** The ids of pools have eight digits. */
const FIRST = 64_201_100;

function runInFirst(script: string) {
  return run("ip", ["netns", "exec", `castle-${NAME}-${FIRST}`, "bash", "-c", script], { accept: [1] });
}

test.skipIf(!canRunLab)("a further card has its MAC and MTU, and reaches only its own VLAN", async () => {
  const lab = await openMachineLab(NAME);
  const machines = await lab.open();
  const configs = [40, 40, 41].map((vlan, index) => {
    const config = machineConfig(211 + index);
    const card = {
      mac: `bc:24:11:00:01:0${index}`,
      bridge: "vmbr1",
      vlan,
      mtu: 9000,
      address: `10.0.40.${index + 1}/24`,
    };
    return { ...config, vmid: FIRST + index, cards: [...config.cards, card] };
  });
  onTestFinished(async () => {
    for (const { vmid } of configs) await machines.destroy(vmid);
    machines.close();
    await lab.close();
  });
  await Promise.all(configs.map((config) => machines.start(config)));
  expect((await runInFirst("ip -o link show eth1")).stdout).toMatch(/mtu 9000 .*bc:24:11:00:01:00/);
  expect((await runInFirst("</dev/tcp/10.0.40.2/9")).stderr).toContain("refused");
  expect((await runInFirst("</dev/tcp/10.0.40.3/9")).stderr).toContain("No route");
});
