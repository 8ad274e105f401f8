import { existsSync } from 'node:fs'

/** A module with which a server, or a thread of one, begins: its path below what was compiled. */
export type Main = 'host/disk/disk-thread-main' | 'server/embedded-server-main' | 'server/index'

/**
 * Where it is. The published package has it joined with all that it imports: Node takes half a millisecond for each
 * module that it loads, and a server has more than 150 (`scripts/join.js`, docs/internals/adr/0050-joined-modules.md). Threads run
 * compiled code, also when this file is loaded as TypeScript: Node 20 cannot.
 */
export function mainModule(main: Main): URL {
  if (import.meta.url.endsWith('.ts')) return new URL(`../../dist/${main}.js`, import.meta.url)
  const joined = new URL(`../joined/${main.replaceAll('/', '-')}.js`, import.meta.url)
  return existsSync(joined) ? joined : new URL(`../${main}.js`, import.meta.url)
}
