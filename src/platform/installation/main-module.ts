import { existsSync } from 'node:fs'

/** Entry module of a server or of one of its threads, as a path below `dist`. */
export type Main = 'platform/host/disk/disk-thread-main' | 'server/embedded-server-main' | 'server/index'

/**
 * Locates an entry module. The published package has it bundled with its imports, because loading more than 150 modules
 * dominates a server's start-up (ADR 0050). Threads always run compiled code, because Node 20 cannot load TypeScript.
 */
export function mainModule(main: Main): URL {
  if (import.meta.url.endsWith('.ts')) return new URL(`../../../dist/${main}.js`, import.meta.url)
  const bundle = new URL(`../../bundles/${main.replaceAll('/', '-')}.js`, import.meta.url)
  return existsSync(bundle) ? bundle : new URL(`../../${main}.js`, import.meta.url)
}
