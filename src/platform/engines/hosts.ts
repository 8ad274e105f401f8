import { type Address, parseAddress } from '../host/index.ts'

/** Reads `host:port,host:port`. Throws `HOST_ADDRESS_INVALID`. */
export function parseHosts(text: string, defaultPort?: number): readonly Address[] {
  return text.split(',').map((host) => parseAddress(host, defaultPort))
}
