import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { app } from "./app.ts";
import { rewriteWords } from "./rewrite-words.ts";

const cwd = await mkdtemp(join(tmpdir(), "castle-words-"));
afterAll(() => rm(cwd, { recursive: true }));
await writeFile(join(cwd, "lab.yaml"), "\uFEFF# A lab\ncastle: lab\nhypervisor: lab\n");
await writeFile(
  join(cwd, "app.yaml"),
  "kind: Pod\nmetadata:\n  labels:\n    castle: a\n---\nkind: Service\n",
);
await writeFile(join(cwd, "list.yaml"), "- op: add\n");
await writeFile(join(cwd, "empty.yaml"), "");
const rewrite = async (line: string) => (await rewriteWords(app.root, line.split(" "), cwd)).join(" ");

test.each([
  ["help", "--help"],
  ["help lab up", "lab up --help"],
  ["backup help", "backup --help"],
  ["help replace --", "replace --help"],
  ["version", "--version"],
  ["kubectl get pods -A -o json", "kubectl -- get pods -A -o json"],
  ["kubectl -n web get pods", "kubectl -- -n web get pods"],
  ["kubectl get --help", "kubectl -- get --help"],
  ["kubectl apply -f app.yaml", "kubectl -- apply -f app.yaml"],
  ["kubectl -f app.yaml apply", "kubectl -- -f app.yaml apply"],
  ["kubectl apply -f - -f . -f gone -f=empty.yaml", "kubectl -- apply -f - -f . -f gone -f=empty.yaml"],
  ["kubectl logs web -f", "kubectl -- logs web -f"],
  ["kubectl -f lab.yaml apply -f app.yaml", "kubectl -f lab.yaml -- apply -f app.yaml"],
  ["kubectl apply -f app.yaml -f lab.yaml", "kubectl -f lab.yaml -- apply -f app.yaml"],
  ["kubectl exec web -- ls -l", "kubectl -- exec web -- ls -l"],
  ["kubectl run a --image=b -- --port 1", "kubectl -- run a --image=b -- --port 1"],
  ["talosctl -n cp-1 apply-config --file list.yaml", "talosctl -- -n cp-1 apply-config --file list.yaml"],
  ["volumes restic snapshots --json --from nas", "volumes restic --from nas -- snapshots --json"],
])("castle %s is castle %s", async (line, rewritten) => expect(await rewrite(line)).toBe(rewritten));

test.each([
  ["kubectl get nodes", "kubectl -- get nodes"],
  ["kubectl get nodes -f lab.yaml", "kubectl -f lab.yaml -- get nodes"],
  ["kubectl get --file=lab.yaml -- pods -A", "kubectl --file=lab.yaml -- get pods -A"],
  ["kubectl -f gone.yaml get nodes", "kubectl -f gone.yaml -- get nodes"],
  ["kubectl apply -- -f app.yaml", "kubectl -- apply -f app.yaml"],
  ["kubectl exec web -- -it -- sh", "kubectl -- exec web -it -- sh"],
  ["kubectl exec -- web -- ls", "kubectl -- exec web -- ls"],
])("the released form castle %s is castle %s", async (line, same) => expect(await rewrite(line)).toBe(same));

test.each([
  "kubectl -- apply -f lab.yaml",
  "kubectl -f lab.yaml -- exec web -- ls",
  "kubectl --help",
  "app add help",
  "secrets get version",
])("castle %s is kept", async (line) => expect(await rewrite(line)).toBe(line));
