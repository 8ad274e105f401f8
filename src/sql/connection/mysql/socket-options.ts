import { connect, isIP, type Socket } from 'node:net'
import type { OwnedSockets } from '../owned-sockets.ts'

/** The connection settings that `mysql2` passes to a `stream` function. */
interface DriverConfig {
  readonly host: string
  readonly port: number
  readonly socketPath?: string
  readonly enableKeepAlive: boolean
  readonly keepAliveInitialDelay?: number
}

/**
 * Options that make `mysql2` use sockets that fenbu opens, if `sockets` is to own them, or if the server's
 * certificate must match an IP address in the URL.
 *
 * The driver gives Node no name for an IP address, so Node would check the certificate against `localhost`. With
 * a trailing dot the driver passes the address on as a name, and Node removes the dot before it compares.
 */
export function socketOptions(
  uri: string,
  verifiesIdentity: boolean,
  sockets: OwnedSockets | undefined,
): object {
  const address = verifiesIdentity ? ipAddressOf(uri) : undefined
  if (address === undefined && sockets === undefined) return {}

  const stream = ({ config }: { readonly config: DriverConfig }): Socket => {
    const socket = config.socketPath
      ? connect({ path: config.socketPath })
      : connect({
          host: address ?? config.host,
          port: config.port,
          noDelay: true,
          keepAlive: config.enableKeepAlive,
          keepAliveInitialDelay: config.keepAliveInitialDelay,
        })
    sockets?.add(socket)
    return socket
  }
  return { stream, ...(address && { host: `${address}.` }) }
}

/** Undefined for a host name or a Unix socket. */
function ipAddressOf(uri: string): string | undefined {
  const { hostname, searchParams } = new URL(uri)
  const address = hostname.replace(/^\[(.*)\]$/, '$1')
  return isIP(address) === 0 || searchParams.has('socketPath') ? undefined : address
}
