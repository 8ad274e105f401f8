import type { TlsOptions } from '../host/index.ts'
import type { Registry } from '../registry/index.ts'

/** Opens a registry for one command. The cache is disabled so that the output is never stale. */
export async function withRegistry(
  url: string,
  timeoutMs: number,
  tls: TlsOptions | undefined,
  use: (registry: Registry) => Promise<void>,
  isDubbo = false,
): Promise<void> {
  const open = isDubbo
    ? (await import('../dubbo/index.ts')).openDubboRegistry
    : (await import('../registry/index.ts')).openRegistry
  const registry = await open(url, { cacheFolder: false, ...(tls && { tls }) })
  try {
    await registry.ready({ timeoutMs })
    await use(registry)
  } finally {
    await registry.close()
  }
}
