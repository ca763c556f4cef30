// Compares src/clients/talos/proto with the originals that parts/talos pins: every call, field name, number and type.
//   node scripts/check-protos.js [GOMODCACHE]
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { loadSync } from "@grpc/proto-loader";
import { execa } from "execa";

const WIRE = {
  TYPE_BYTES: "bytes",
  TYPE_STRING: "bytes",
  TYPE_MESSAGE: "bytes",
  TYPE_ENUM: "varint",
  TYPE_BOOL: "varint",
  TYPE_INT32: "varint",
  TYPE_UINT64: "varint",
};

const ours = loadSync(["machine.proto", "lifecycle.proto", "resource.proto", "etcd.proto"], {
  includeDirs: [fileURLToPath(new URL("../src/clients/talos/proto", import.meta.url))],
  keepCase: true,
});

const faults = [];
const differ = (where, found, expected) => faults.push(`${where}: ${found}, the original has ${expected}`);
let compared = 0;

await compareWithProto();
await compareWithGo("cosi.resource.", "github.com/cosi-project/runtime", "api/v1alpha1");
await compareWithGo("etcdserverpb.", "go.etcd.io/etcd/api/v3", "etcdserverpb");
for (const fault of faults) console.error(fault);
console.log(`${compared} fields, values and calls compared, ${faults.length} differ`);
process.exitCode = faults.length === 0 ? 0 : 1;

/** @returns the folder of its sources */
async function downloadModule(module) {
  const { stdout } = await execa("go", ["mod", "download", "-json", module], {
    cwd: new URL("../parts/talos", import.meta.url),
    env: { GOMODCACHE: process.argv[2] ?? process.env.GOMODCACHE, GOTOOLCHAIN: "local", GOWORK: "off" },
  });
  return JSON.parse(stdout).Dir;
}

async function compareWithProto() {
  const stub = await mkdtemp(join(tmpdir(), "castle-protos-"));
  try {
    await mkdir(join(stub, "google/rpc"), { recursive: true });
    const status = "message Status { int32 code = 1; string message = 2; }";
    await writeFile(
      join(stub, "google/rpc/status.proto"),
      `syntax = "proto3"; package google.rpc; ${status}`,
    );
    const theirs = loadSync(
      ["machine/machine.proto", "machine/lifecycle.proto", "machine/image.proto", "common/common.proto"],
      {
        includeDirs: [join(await downloadModule("github.com/siderolabs/talos"), "api"), stub],
        keepCase: true,
      },
    );
    for (const [name, definition] of Object.entries(ours)) {
      if (!/^(machine|common)\./.test(name)) continue;
      const original = theirs[name === "common.Status" ? "google.rpc.Status" : name];
      if (original === undefined) differ(name, "exists", "nothing of that name");
      else if (definition.format === undefined) compareCalls(name, definition, original);
      else compareMembers(name, definition.type, original.type);
    }
  } finally {
    await rm(stub, { recursive: true });
  }
}

function callShape({ path, requestStream, responseStream, requestType, responseType }) {
  return JSON.stringify([path, requestStream, responseStream, requestType.type.name, responseType.type.name]);
}

function memberShape({ number, type, label, typeName }) {
  return JSON.stringify([number, type ?? "value", label ?? "", (typeName ?? "").split(".").at(-1)]);
}

function compareCalls(service, calls, originals) {
  for (const [name, call] of Object.entries(calls)) {
    compared++;
    const original = originals[name];
    if (original === undefined || callShape(call) !== callShape(original)) {
      differ(`${service}/${name}`, callShape(call), original === undefined ? "nothing" : callShape(original));
    }
  }
}

function compareMembers(where, type, original) {
  for (const member of type.field ?? type.value ?? []) {
    compared++;
    const twin = (original?.field ?? original?.value ?? []).find(({ name }) => name === member.name);
    if (twin === undefined) differ(`${where}.${member.name}`, memberShape(member), "nothing");
    else if (memberShape(member) !== memberShape(twin)) {
      differ(`${where}.${member.name}`, memberShape(member), memberShape(twin));
    }
  }
  for (const kind of ["nestedType", "enumType"]) {
    for (const inner of type[kind] ?? []) {
      const twin = original?.[kind]?.find(({ name }) => name === inner.name);
      compareMembers(`${where}.${inner.name}`, inner, twin);
    }
  }
}

// For modules without a standalone .proto file, reads the field numbers from the generated struct tags.
async function compareWithGo(prefix, module, path) {
  const folder = join(await downloadModule(module), path);
  const files = (await readdir(folder)).filter((file) => file.endsWith(".pb.go"));
  const source = (await Promise.all(files.map((file) => readFile(join(folder, file), "utf8")))).join("\n");
  for (const [name, definition] of Object.entries(ours)) {
    if (!name.startsWith(prefix)) continue;
    const short = name.slice(prefix.length);
    if (definition.format === undefined) {
      for (const call of Object.values(definition)) {
        compared++;
        if (!source.includes(`"${call.path}"`)) differ(call.path, "exists", "nothing of that name");
      }
    } else if (definition.type.value !== undefined) {
      for (const { name: value, number } of definition.type.value) {
        compared++;
        if (!new RegExp(`"${value}":\\s+${number},`).test(source))
          differ(`${name}.${value}`, number, "another number");
      }
    } else compareStruct(name, definition.type.field, struct(source, short));
  }
}

function struct(source, name) {
  return source.match(new RegExp(`\ntype ${name} struct \\{\n([\\s\\S]*?)\n\\}`))?.[1] ?? "";
}

function compareStruct(where, fields, body) {
  for (const { name, number, type, label } of fields) {
    compared++;
    const many = label === "LABEL_REPEATED" ? "rep" : "opt";
    const tag = `protobuf:"${WIRE[type]},${number},${many},name=${name},`;
    if (!body.includes(tag)) differ(`${where}.${name}`, tag, "no such tag");
  }
}
