import type { Command } from 'commander'
import { FENBU_PORT_DEFAULT } from '../../../platform/base/index.ts'
import type { Registry } from '../../../registry/index.ts'
import { readTls, type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { withUrlFlag } from '../input/url-flag.ts'
import { isDatabaseServer, withDatabaseTls } from './database-tls.ts'

/** The variables from which an application can take its registry. */
const REGISTRY_VARIABLES = ['FENBU_URL', 'FENBU_REGISTRY_URL', 'FENBU_COORDINATION_URL']

/** Adds the flags that name a registry and its certificates. */
export function withRegistryFlags(verb: Command): Command {
  const about = 'registry URL; default: the local server, unless a variable such as FENBU_URL is set'
  withUrlFlag(verb, { about, isRegistry: true, fallback: localServer })
  return withTlsFlags(verb, 'verifies the registry and enables TLS')
}

/**
 * These commands take no URL from the environment. If it names a registry, the user probably does not mean the local
 * server, so `--url` stays required.
 */
function localServer(): string | undefined {
  const namesRegistry = REGISTRY_VARIABLES.some((name) => process.env[name]?.trim())
  return namesRegistry ? undefined : `fenbu://127.0.0.1:${FENBU_PORT_DEFAULT}`
}

/** Opens a registry for one command. The cache is disabled so that the output is never stale, and no table is created. */
export async function withRegistry(
  url: string,
  timeoutMs: number,
  flags: TlsFlags,
  use: (registry: Registry) => Promise<void>,
  isDubbo = false,
): Promise<void> {
  const { openRegistries, registryUrls } = await import('../../../registry/internal.ts')
  const tls = readTls(flags)
  const options = { cacheFolder: false as const, createTables: false }
  const secure = { ...options, ...(tls && { tls }) }
  const partOf = (one: string) =>
    isDatabaseServer(one) ? { url: withDatabaseTls(one, flags), options } : { url: one, options: secure }

  const registry = isDubbo
    ? await (await import('../../../dubbo/index.ts')).openDubboRegistry(url, secure)
    : await openRegistries(registryUrls(url).map(partOf))
  try {
    await registry.ready({ timeoutMs })
    await use(registry)
  } finally {
    await registry.close()
  }
}
