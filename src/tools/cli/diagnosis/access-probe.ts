import { accessProblemOf, addressesOf, gaveNoAnswer } from '../../../platform/engines/index.ts'
import {
  ACCESS_PROBLEMS,
  type AccessProblem,
  grpcAddressOf,
  partsOf,
} from '../../../platform/engines/internal.ts'
import type { Address, TlsOptions } from '../../../platform/host/index.ts'
import { probeTls } from './tls-probe.ts'

/** The URL that is examined, and the files of the `--tls-…` flags. */
interface AccessTarget {
  readonly url: string
  readonly tls: TlsOptions | undefined
}

/** Like `accessProblemOf`. If the server gave no answer, it also probes whether TLS is the reason. */
export async function findAccessProblem(
  error: unknown,
  target: AccessTarget,
): Promise<AccessProblem | undefined> {
  const known = accessProblemOf(error)
  if (known !== undefined || !gaveNoAnswer(error)) return known

  const { hosts, tls } = serversOf(target)
  const found = await Promise.all(hosts.map((host) => probeTls(host, tls)))
  const fault = found.find((each) => each !== undefined)
  return fault && ACCESS_PROBLEMS[fault]
}

/** The servers to probe, and the TLS that the command uses with them. There are none for a database or an invalid URL. */
function serversOf({ url, tls }: AccessTarget): {
  readonly hosts: readonly Address[]
  readonly tls: TlsOptions | undefined
} {
  const scheme = partsOf(url).scheme
  // The parameters of a broker or Redis URL can have TLS settings of their own, which the probe would lack.
  const hasOwnTls = /^(?:amqps|fenbu)$/.test(scheme) ? url.includes('?') : /[?&]tls=/.test(url)
  const hosts = hasOwnTls ? [] : addressesOf(url)
  if (hosts.length === 0) return { hosts, tls }

  const isAlwaysPlain = /^(?:redis|valkey|http)$/.test(scheme)
  const isAlwaysSecure = /^(?:amqp|redis|valkey|http)s$/.test(scheme)
  return {
    hosts: scheme === 'nacos' ? hosts.map(grpcAddressOf) : hosts,
    tls: isAlwaysPlain ? undefined : (tls ?? (isAlwaysSecure ? {} : undefined)),
  }
}
