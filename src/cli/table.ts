/** Aligns columns, two spaces apart. Those that exceed `width` continue in a second table, with the same first column. */
export function formatTable(rows: readonly (readonly string[])[], width = Infinity): string {
  const widths = rows.reduce<number[]>(
    (widest, row) => row.map((cell, column) => Math.max(widest[column] ?? 0, cell.length)),
    [],
  );
  const measure = (last: number) => widths.slice(0, last + 1).reduce((sum, one) => sum + one + 2, -2);
  const split = widths.findIndex((_, column) => column > 1 && measure(column) > width);
  if (split > 0) {
    const parts = [rows.map((row) => row.slice(0, split)), rows.map((row) => row.toSpliced(1, split - 1))];
    return parts.map((part) => formatTable(part, width)).join("\n\n");
  }
  return rows
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}
