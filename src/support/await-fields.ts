/** `Promise.all` for the fields of an object. */
export async function awaitFields<T extends object>(fields: T): Promise<{ [K in keyof T]: Awaited<T[K]> }> {
  const entries = Object.entries(fields).map(async ([key, value]) => [key, await value]);
  return Object.fromEntries(await Promise.all(entries));
}
