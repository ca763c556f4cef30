import { access, constants, readFile } from "node:fs/promises";

/** As `kvm-ok` decides: the device may exist although the processor has no virtualization extensions. */
export async function hasKvm(): Promise<boolean> {
  if (!/^flags\b.*\b(vmx|svm)\b/m.test(await readFile("/proc/cpuinfo", "utf8"))) return false;
  return access("/dev/kvm", constants.R_OK | constants.W_OK).then(
    () => true,
    () => false,
  );
}
