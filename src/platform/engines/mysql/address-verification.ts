import { connect, isIP, type Socket } from 'node:net'

/** The connection settings that `mysql2` passes to a `stream` function. */
interface DriverConfig {
  readonly port: number
  readonly enableKeepAlive: boolean
  readonly keepAliveInitialDelay?: number
}

/**
 * Options that make `mysql2` check the server's certificate against the IP address in the URL; none for a host name or a
 * Unix socket. The driver gives Node no name for an IP address, so Node would check the certificate against `localhost`.
 * With a trailing dot the driver passes the address on as a name, and Node removes the dot before it compares.
 */
export function addressVerification(uri: string): object {
  const { hostname, searchParams } = new URL(uri)
  const address = hostname.replace(/^\[(.*)\]$/, '$1')
  if (isIP(address) === 0 || searchParams.has('socketPath')) return {}
  return {
    host: `${address}.`,
    stream: ({ config }: { readonly config: DriverConfig }): Socket =>
      connect({
        host: address,
        port: config.port,
        noDelay: true,
        keepAlive: config.enableKeepAlive,
        keepAliveInitialDelay: config.keepAliveInitialDelay,
      }),
  }
}
