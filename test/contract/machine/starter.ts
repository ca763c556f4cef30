import { ContainerMachines } from "../../../src/lab/machine/container-machines.ts";
import { part } from "../../fixtures/parts.ts";
import { machineConfig } from "./lab.ts";

// A daemon that is killed: does one thing to a machine, prints that, and runs until it is ended.
const [lab = "", state = "", rootfs = "", vmid = "", action = ""] = process.argv.slice(2);
const machines = await ContainerMachines.open({ lab, state }, { rootfs, runc: await part("runc") });
process.stdout.write("open\n");
switch (action) {
  case "start":
    await machines.start(machineConfig(Number(vmid)));
    break;
  case "power-off":
    await machines.powerOff(Number(vmid));
    break;
  case "destroy":
    await machines.destroy(Number(vmid));
    break;
  default:
    throw new Error(`no such action: ${action}`);
}
process.stdout.write("done\n");
setInterval(() => undefined, 1000);
