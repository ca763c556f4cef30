/**
 * Whether a string is replaced before it reaches the cluster: by Flux or a shell (`${NAME}`, `$NAME`), a template
 * (`{{ .name }}`), the Argo CD Vault plugin (`<path:…>`) or SOPS (`ENC[…]`). Its final value is unknown.
 */
export function isVariable(text: string): boolean {
  return /\$[{(A-Za-z_]|\{\{|<path:|^ENC\[/.test(text);
}
