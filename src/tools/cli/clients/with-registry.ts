import type { Command } from 'commander'
import type { Registry } from '../../../registry/index.ts'
import { readTls, type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { withUrlFlag } from '../input/url-flag.ts'
import { isDatabaseServer, withDatabaseTls } from './database-tls.ts'

/** Adds the flags that name a registry and its certificates. */
export function withRegistryFlags(verb: Command): Command {
  withUrlFlag(verb, { about: 'registry URL, such as fenbu://localhost', aliases: ['registry'] })
  return withTlsFlags(verb, 'verifies the registry and enables TLS')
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
  const { unlessTlsRefused } = await import('../../../platform/engines/index.ts')
  const tls = readTls(flags)
  const options = { cacheFolder: false as const, createTables: false }
  const secure = { ...options, ...(tls && { tls }) }
  const partOf = (one: string) =>
    isDatabaseServer(one) ? { url: withDatabaseTls(one, flags), options } : { url: one, options: secure }

  const registry = isDubbo
    ? await (await import('../../../dubbo/index.ts')).openDubboRegistry(url, secure)
    : await openRegistries(registryUrls(url).map(partOf))
  try {
    const targets = registryUrls(url).map((one) => ({ url: one, tls }))
    await unlessTlsRefused(targets, 'REGISTRY_UNREACHABLE', registry.ready({ timeoutMs }))
    await use(registry)
  } finally {
    await registry.close()
  }
}
