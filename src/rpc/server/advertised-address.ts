import { isIP } from 'node:net'
import { shown } from '../../platform/base/index.ts'
import { type Address, formatAddress, isDialable, isLoopback } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'

/** The options of a server that decide which address it registers. */
interface AdvertiseOptions {
  readonly port?: number
  readonly advertiseHost?: string
  readonly advertisePort?: number
}

/** Matches the wildcard address in every form that a resolver accepts. */
export const WILDCARD: RegExp = /^(?:0+(?:\.0+){0,3}|[0:]*:[0:]*|::ffff:0\.0\.0\.0)$/i

/**
 * Warns if the address that a server registers contradicts its listener. It is not an error, because a proxy beside the
 * process can make such an address work. Only the options are read: the address is never resolved or dialled.
 */
export function warnOfAdvertisedAddress(listening: Address, options: AdvertiseOptions): void {
  const problem = hostProblem(listening.host, options.advertiseHost) ?? portProblem(options)
  if (problem !== undefined)
    warn(
      `consumers may be unable to reach the provider that listens on ${formatAddress(listening)}: ${problem}`,
      {
        type: 'FenbuAdvertisedAddress',
      },
    )
}

function hostProblem(listening: string, advertised: string | undefined): string | undefined {
  if (advertised === undefined) return undefined
  const option = `advertiseHost ${shown(advertised)}`
  if (WILDCARD.test(advertised)) return `${option} is a wildcard; set it to an address of this machine`
  if (!isDialable({ host: advertised, port: 1 }))
    return `${option} is not a host name or IP address; leave out any scheme or brackets, and put the port in advertisePort`

  if (isLocal(listening) && !isLocal(advertised))
    return `${option} is not a loopback address, but the listener accepts only loopback; set host to 0.0.0.0`
  // `::` accepts both families on every interface, and `0.0.0.0` every IPv4 address.
  const acceptsAll = WILDCARD.test(listening)
  if (!acceptsAll && isIP(listening) !== 0 && !isLocal(listening) && isLocal(advertised))
    return `${option} is a loopback address, but the listener does not accept loopback; remove advertiseHost`
  if (isIP(listening) === 4 && isIP(advertised) === 6 && !/^::ffff:/i.test(advertised))
    return `${option} is an IPv6 address, but the listener accepts only IPv4; set host to ::`

  const areLoopbackIps = [listening, advertised].every((host) => isIP(host) !== 0 && isLoopback(host))
  if (areLoopbackIps && isIP(advertised) === 4 && advertised !== listening)
    return `${option} is another loopback address than that of the listener; remove advertiseHost`
  return undefined
}

function portProblem({ port = 0, advertisePort }: AdvertiseOptions): string | undefined {
  if (advertisePort === undefined || port !== 0) return undefined
  return `advertisePort is ${advertisePort}, but the listener takes another port at each start; set port`
}

/** True for loopback addresses and for the names that RFC 6761 §6.3 reserves for them. */
function isLocal(host: string): boolean {
  return isLoopback(host) || /(?:^|\.)localhost\.?$/i.test(host)
}
