import type { Command } from 'commander'
import type { TlsOptions } from '../../platform/host/index.ts'
import type { Registry } from '../../registry/index.ts'
import { withTlsFlags } from './tls.ts'
import { withUrlFlag } from './url-flag.ts'

/** Adds the flags that name a registry and its certificates. */
export function withRegistryFlags(verb: Command): Command {
  withUrlFlag(verb, { about: 'registry URL, such as fenbu://localhost', aliases: ['registry'] })
  return withTlsFlags(verb, 'verifies the registry and enables TLS')
}

/** Opens a registry for one command. The cache is disabled so that the output is never stale. */
export async function withRegistry(
  url: string,
  timeoutMs: number,
  tls: TlsOptions | undefined,
  use: (registry: Registry) => Promise<void>,
  isDubbo = false,
): Promise<void> {
  const open = isDubbo
    ? (await import('../../dubbo/index.ts')).openDubboRegistry
    : (await import('../../registry/index.ts')).openRegistry
  const registry = await open(url, { cacheFolder: false, ...(tls && { tls }) })
  try {
    await registry.ready({ timeoutMs })
    await use(registry)
  } finally {
    await registry.close()
  }
}
