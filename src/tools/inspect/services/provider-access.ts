import { formatAddress, type TlsOptions, withServerName } from '../../../platform/host/index.ts'
import type { Instance } from '../../../registry/index.ts'
import type { ClientCredentials, RpcClient } from '../../../rpc/index.ts'

/** The settings with which an operator's tool reaches providers. */
export interface ProviderAccess {
  readonly timeoutMs: number
  readonly tls?: TlsOptions | undefined
  readonly credentials?: ClientCredentials | undefined
}

/** Longest wait of the console for one instance, in ms. */
const PROBE_MS_MAX = 2_000

/** The same access, with a timeout for which a page can wait. */
export function forProbes(access: ProviderAccess): ProviderAccess {
  return { ...access, timeoutMs: Math.min(access.timeoutMs, PROBE_MS_MAX) }
}

/** Runs `use` with a client that finds the built-in `service` on one specific instance. */
export async function withBuiltInService<Result>(
  service: string,
  { host, port, hostName }: Pick<Instance, 'host' | 'port' | 'hostName'>,
  { timeoutMs, tls, credentials }: ProviderAccess,
  use: (client: RpcClient) => Promise<Result>,
): Promise<Result> {
  const [{ createRpcClient }, { openRegistry }] = await Promise.all([
    import('../../../rpc/index.ts'),
    import('../../../registry/index.ts'),
  ])
  const registry = await openRegistry(`static:${service}=${formatAddress({ host, port })}`, {
    cacheFolder: false,
  })
  try {
    const client = createRpcClient({
      registry,
      timeoutMs,
      ...(tls && { tls: withServerName(tls, hostName) }),
      ...(credentials && { credentials }),
    })
    return await use(client).finally(() => client.close())
  } finally {
    await registry.close()
  }
}
