import { readFileSync } from 'node:fs'

/** The version of this package. The path to package.json is the same from `src`, `dist` and the bundles. */
export function packageVersion(): string {
  const text = readFileSync(new URL('../../package.json', import.meta.url), 'utf8')
  return String((JSON.parse(text) as { readonly version: unknown }).version)
}
