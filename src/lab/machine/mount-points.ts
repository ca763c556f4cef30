/** The mount points in the text of /proc/PID/mountinfo, in order. */
export function parseMountPoints(mountinfo: string): readonly string[] {
  return mountinfo.split("\n").map((line) => unescapeOctal(line.split(" ")[4] ?? ""));
}

/** Spaces, tabs, newlines and backslashes are escaped in octal (proc_pid_mountinfo(5)). */
function unescapeOctal(point: string): string {
  return point.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)));
}
