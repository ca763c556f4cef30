import type { MachineProvider } from "./provider.ts";

/** Physical machines carry no mark and report no power. castle reaches them only through Talos. */
export const physicalProvider: MachineProvider = {
  location: "your own hardware",
  list: () => Promise.resolve([]),
  readPower: () => Promise.resolve("unknown"),
};
