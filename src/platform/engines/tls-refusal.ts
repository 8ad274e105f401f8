import { FenbuError, LinkedSignal, withoutCredentials } from '../base/index.ts'
import { nodeTimers } from '../host/index.ts'
import { type AccessTarget, ProbedTlsFault, serversOf } from './access-problem.ts'
import { probeTls } from './tls-probe.ts'

/** Time after which a command that has not connected probes its servers, in ms. Most commands therefore never do. */
const PROBE_AFTER_MS = 300

/**
 * Settles like `work`, unless TLS fails with every server first. Then it rejects with the error `code`, and the caller must close
 * its client. A client keeps reconnecting, because an application must outlast the renewal of a certificate; a command need not.
 */
export function unlessTlsRefused<Result>(
  targets: readonly AccessTarget[],
  code: string,
  work: Promise<Result>,
  isConnected: () => boolean = () => false,
): Promise<Result> {
  const ended = new AbortController()
  return new Promise((resolve, reject) => {
    const timer = nodeTimers.after(PROBE_AFTER_MS, () => {
      if (isConnected()) return
      checkTls(targets, code, ended.signal).catch((error: unknown) => isConnected() || reject(error))
    })
    void work.then(resolve, reject).then(() => {
      timer.cancel()
      ended.abort()
    })
  })
}

/** Rejects with the error `code` if TLS fails with every server. One that is down or silent may still accept the client later. */
export async function checkTls(
  targets: readonly AccessTarget[],
  code: string,
  signal?: AbortSignal,
): Promise<void> {
  const servers = targets.map(serversOf)
  if (servers.some(({ hosts }) => hosts.length === 0)) return

  // The first server without a fault ends the probes of the others.
  const decided = new AbortController()
  const probes = servers.flatMap(({ hosts, tls }) =>
    hosts.map(async (host) => {
      const probe = new LinkedSignal([decided.signal, signal])
      const fault = await probeTls(host, tls, probe.signal).finally(() => probe.unlink())
      if (fault === undefined) decided.abort()
      return fault
    }),
  )
  const [fault] = await Promise.all(probes)
  if (fault === undefined || decided.signal.aborted) return

  const cause = new ProbedTlsFault(fault)
  const urls = targets.map(({ url }) => withoutCredentials(url)).join(', ')
  throw new FenbuError(code, 'not-executed', `${urls} cannot be used: ${cause.message}`, { cause })
}
