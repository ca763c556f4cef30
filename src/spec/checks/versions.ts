import { isOlder } from "../../support/version.ts";
import type { Draft } from "../draft.ts";
import type { Path } from "../problem.ts";
import {
  DEFAULT_KUBERNETES,
  DEFAULT_TALOS,
  defaultKubernetes,
  kubernetesOfTalos,
  majorMinor,
  minorOf,
  runsKubernetes,
} from "../versions.ts";
import { isUntested } from "../untested.ts";

const TALOS: Path = ["talos", "version"];
const KUBERNETES: Path = ["kubernetes", "version"];
const TOO_NEW = `update castle first: this one supports up to Talos 1.${minorOf(DEFAULT_TALOS)} and Kubernetes 1.${minorOf(DEFAULT_KUBERNETES)}`;

/**
 * Checks that castle supports the Talos version and that it is compatible with the Kubernetes version. Later minor
 * versions than castle knows pass, because only the commands that change machines depend on them.
 */
export function checkVersions(draft: Draft): void {
  const talos = draft.text(TALOS, DEFAULT_TALOS);
  if (talos === undefined) return;
  const named = draft.text(KUBERNETES, "");
  const kubernetes = named === "" ? defaultKubernetes(talos) : named;
  const minor = majorMinor(talos);
  if (minor?.major === 1 && isUntested({ talos })) return;
  const span = minor?.major === 1 ? kubernetesOfTalos.get(minor.minor) : undefined;
  if (span === undefined) {
    const known = [...kubernetesOfTalos.keys()].map((known) => `1.${known}`);
    const message = `talos.version is ${talos}, expected one of Talos ${known.join(", ")}`;
    const hint = isOlder(DEFAULT_TALOS, talos) ? TOO_NEW : `castle is tested with ${DEFAULT_TALOS}`;
    draft.problem(TALOS, { message, hint });
    return;
  }
  if (kubernetes === undefined) return;
  const wanted = majorMinor(kubernetes);
  if (wanted?.major === 1 && (runsKubernetes(talos, kubernetes) || isUntested({ kubernetes }))) return;
  const fitting = `1.${span.oldest} to 1.${span.newest}`;
  // Report the error at the version that the user set.
  if (named === "") {
    const message = `talos.version is ${talos}, which supports Kubernetes ${fitting}, not ${kubernetes}`;
    draft.problem(TALOS, {
      message,
      hint: `set kubernetes.version to one of ${fitting}, or use Talos ${DEFAULT_TALOS}`,
    });
  } else {
    const message = `kubernetes.version is ${kubernetes}, expected ${fitting} with Talos ${talos}`;
    draft.problem(KUBERNETES, { message, hint: suggestTalos(talos, kubernetes) });
  }
}

function suggestTalos(talos: string, kubernetes: string): string {
  const needed = [...kubernetesOfTalos.keys()].find((minor) => runsKubernetes(`v1.${minor}.0`, kubernetes));
  if (needed === undefined && isOlder(DEFAULT_KUBERNETES, kubernetes)) return TOO_NEW;
  return needed !== undefined && needed > minorOf(talos)
    ? `upgrade to Talos 1.${needed} or later first, or change both versions together`
    : `Talos ${DEFAULT_TALOS} and Kubernetes ${DEFAULT_KUBERNETES} are compatible`;
}
