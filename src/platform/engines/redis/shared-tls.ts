import { sleep, withoutCredentials } from '../../base/index.ts'
import { type Address, nodeTimers, parseAddress, TLS_FAULTS, type TlsOptions } from '../../host/index.ts'
import { warn } from '../../telemetry/index.ts'
import { tryHandshake } from '../tls-probe.ts'
import { parseRedisUrl } from './url.ts'

const RETRY_MS = 200

/**
 * The TLS options for a `rediss:` URL, where `tls` may be meant only for other engines, as when ZooKeeper has a private authority
 * and Redis a public certificate. Returns `tls`, unless the server fails a handshake with it and completes one without it. Then
 * it warns and returns undefined. It waits for at most `timeoutMs` for a server that is not listening yet.
 */
export async function sharedRedisTls(
  url: string,
  tls: TlsOptions,
  { timeoutMs = 0, signal }: { readonly timeoutMs?: number; readonly signal?: AbortSignal | undefined } = {},
): Promise<TlsOptions | undefined> {
  const servers = serversOf(url)
  const deadlineMs = performance.now() + timeoutMs
  const firstAnswer = () =>
    Promise.any(servers.map(async (server) => ({ server, fault: await tryHandshake(server, tls) }))).catch(
      () => undefined,
    )

  let answer = await firstAnswer()
  while (answer === undefined && servers.length > 0 && performance.now() < deadlineMs) {
    await sleep(nodeTimers, RETRY_MS, signal)
    answer = await firstAnswer()
  }
  if (answer?.fault === undefined) return tls

  const { server, fault } = answer
  if ((await tryHandshake(server, {}).catch(() => fault)) !== undefined) return tls
  warn(
    `${withoutCredentials(url)} is verified with the default authorities and without the option tls, because with that option ${TLS_FAULTS[fault].what}`,
    { type: 'FenbuTls' },
  )
  return undefined
}

/** Empty for a URL that cannot be parsed, which the connection itself reports. */
function serversOf(url: string): readonly Address[] {
  const { topology } = parseRedisUrl(url)
  if (topology !== undefined) return topology.hosts
  return URL.canParse(url) ? [parseAddress(new URL(url).host || 'localhost', 6379)] : []
}
